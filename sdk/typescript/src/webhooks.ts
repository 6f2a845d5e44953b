/** Verifies a webhook request's signature (Standard Webhooks 1.0), and returns the typed message. */

import { Webhook, WebhookVerificationError } from "standardwebhooks";
import { ConfigurationError, InvalidSignature } from "./errors.ts";
import type { WebhookMessage } from "./generated/models.ts";

/**
 * Returns the message in a request, if AuthRAI signed it within the last five minutes.
 *
 * A message may be delivered twice with the same `id`. A newer node may send a `type` unknown to this release, so give
 * your `switch` a `default` that ignores it.
 *
 * @param body The raw request body. Parsing and reserializing the JSON invalidates the signature.
 * @param headers The headers of a `Request` or of Node's `IncomingMessage`.
 * @param secret The `whsec_…` secret returned when the webhook was created or last rotated.
 * @throws {InvalidSignature} If the request is forged, modified or too old. Respond with 400.
 * @throws {ConfigurationError} If the secret or the body is malformed.
 * @example
 * const message = verifyWebhook(await request.text(), request.headers, secret);
 * if (message.type === "token.denied") console.log(message.data.reason);
 */
export function verifyWebhook(
  body: string | Uint8Array,
  headers: Headers | Record<string, string | string[] | undefined>,
  secret: string,
): WebhookMessage {
  if (!/^whsec_[A-Za-z0-9+/]{43}=$/.test(secret)) {
    throw new ConfigurationError("secret must be the full webhook secret, which starts with whsec_.");
  }
  if (typeof body !== "string" && !ArrayBuffer.isView(body)) {
    throw new ConfigurationError("body must be the raw request body (a string or bytes), not parsed JSON.");
  }

  const pairs = Symbol.iterator in headers ? [...(headers as Headers)] : Object.entries(headers);
  const texts = Object.fromEntries(pairs.map(([name, value]) => [name, [value].flat().join(" ")]));
  try {
    return new Webhook(secret).verify(body, texts) as WebhookMessage;
  } catch (error) {
    if (!(error instanceof WebhookVerificationError)) throw error;
    const remedy = "If AuthRAI sent it, check the secret and the clock, and pass the body unchanged.";
    throw new InvalidSignature(`The request's signature is not valid: ${error.message}. ${remedy}`);
  }
}
