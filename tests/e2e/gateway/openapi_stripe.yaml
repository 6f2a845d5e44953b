# Hand-written, with the constructs that Stripe's document uses.
openapi: 3.0.0
servers: [{url: "https://api.stripe.com/"}]
paths:
  /v1/charges/search:
    get: {operationId: GetChargesSearch}
  /v1/charges/{charge}:
    get:
      operationId: GetChargesCharge
      parameters:
        - {in: query, name: expand, style: deepObject, explode: true, schema: {type: array, items: {type: string}}}
      requestBody:
        content:
          application/x-www-form-urlencoded: {schema: {type: object, properties: {}}}
  /v1/files:
    post:
      operationId: PostFiles
      requestBody: {content: {multipart/form-data: {}}}
  /v1/refunds:
    post:
      operationId: PostRefunds
      requestBody:
        content:
          application/x-www-form-urlencoded:
            encoding:
              expand: {style: deepObject, explode: true}
              metadata: {style: deepObject, explode: true}
            schema:
              type: object
              properties:
                amount: {type: integer}
                charge: {type: string}
                expand: {type: array, items: {type: string}}
                metadata: {anyOf: [{type: object, additionalProperties: {type: string}}, {type: string, enum: [""]}]}
