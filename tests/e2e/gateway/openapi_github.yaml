# Hand-written, with the constructs that GitHub's document uses.
openapi: 3.0.3
servers: [{url: "https://api.github.com"}]
paths:
  /repos/{owner}/{repo}/issues:
    get: {operationId: issues/list-for-repo, tags: [issues]}
    post:
      operationId: issues/create
      summary: Create an issue
      tags: [issues]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [title]
              properties:
                title: {oneOf: [{type: string}, {type: integer}]}
                body: {type: string}
                assignee: {type: string, nullable: true}
                labels: {type: array, items: {$ref: "#/components/schemas/label"}}
  /repos/{owner}/{repo}/pulls/{pull_number}/merge:
    put:
      operationId: pulls/merge
      parameters: [{in: header, name: X-Team}]
      requestBody:
        content:
          application/json: {schema: {type: object, nullable: true, properties: {sha: {type: string}}}}
components:
  schemas:
    label: {oneOf: [{type: string}, {type: object, properties: {name: {type: string}}}]}
