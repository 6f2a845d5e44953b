#!/usr/bin/env node
// The `authrai` command of the npm package. It runs the binary from the package for this platform.
import { spawn } from "node:child_process";
import { createRequire } from "node:module";
import { constants } from "node:os";
import { isatty } from "node:tty";

function fail(message) {
  console.error(`authrai: ${message}`);
  process.exit(69);
}

function findBinary() {
  const require = createRequire(import.meta.url);
  const name = `@authrai/cli-${process.platform}-${process.arch}`;
  if (!(name in require("./package.json").optionalDependencies)) {
    fail(`there is no binary for ${process.platform} on ${process.arch}. Use the container image.`);
  }
  try {
    return require.resolve(`${name}/bin/authrai`);
  } catch {
    fail(`the package ${name} is missing. Install it too, and do not omit optional dependencies.`);
  }
}

const signals = ["SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM"];
// A terminal sends Ctrl-C to the binary too, and a second signal would abort its in-flight requests.
const hasTerminal = [0, 1, 2].some((descriptor) => isatty(descriptor));
for (const signal of signals) {
  process.on(signal, () => {
    if (signal !== "SIGINT" || !hasTerminal) child.kill(signal);
  });
}

const child = spawn(findBinary(), process.argv.slice(2), { stdio: "inherit" });
child.on("error", (error) => fail(`cannot run the binary: ${error.message}. On Linux, it needs glibc 2.28 or later.`));
child.on("exit", (code, signal) => {
  process.exitCode = code ?? 128 + constants.signals[signal];
  // A shell stops its script only if the command died from the signal.
  if (signals.includes(signal)) {
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  }
});
