// The types of the modules that the build generates.

declare module "virtual:sentences" {
  /** How each event reads, by its name. `audit/sentence.tsx` describes the text. */
  const sentences: Record<string, { label: string; tone: import("./ui/status").Tone; text: string } | undefined>;
  export default sentences;
}
