// Lets tests/e2e/sdks/test_sdk_scenarios.py use the TypeScript SDK. tests/e2e/programs/sdk_driver.py describes the commands.

import { createInterface } from "node:readline";
import { Agent, AuthRAI, AuthRAIError, InsufficientScope, InvalidToken, Verifier } from "@authrai/sdk";

const service = process.env.SERVICE;
const [agent, verifier, api] = [Agent.fromEnv(), Verifier.fromEnv({ service }), AuthRAI.fromEnv()];

async function verdict(check) {
  try {
    await check;
    return "valid";
  } catch (error) {
    if (error instanceof InsufficientScope) return "insufficient_scope";
    if (error instanceof InvalidToken) return error.reason;
    throw error;
  }
}

const commands = {
  token({ scope, callers, wait }) {
    const options = { resource: service, wait };
    return Promise.all(Array.from({ length: callers }, async () => (await agent.token(scope, options)).text));
  },
  verify: ({ tokens, scope }) => Promise.all(tokens.map((token) => verdict(verifier.verify(token, scope)))),
  revoke: ({ token }) => agent.revoke(token),
  async create_agent({ name }) {
    const { id } = await api.agents.create({ name, owner: "tests" });
    return (await api.agents.get(id)).id;
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const command = JSON.parse(line);
  try {
    console.log(JSON.stringify({ ok: (await commands[command.do](command)) ?? null }));
  } catch (error) {
    if (!(error instanceof AuthRAIError)) throw error;
    console.log(JSON.stringify({ error: error.name, approval_id: error.approvalId ?? null, message: error.message }));
  }
}
