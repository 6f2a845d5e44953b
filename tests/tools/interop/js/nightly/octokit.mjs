// Makes one call with Octokit, and prints its result as JSON. Arguments: base URL, key, and the call's name.
import { Octokit } from "@octokit/rest";

const [baseUrl, auth, name] = process.argv.slice(2);
const octokit = new Octokit({ baseUrl, auth });
const repo = { owner: "acme", repo: "web" };

const calls = {
  async createIssue() {
    const issue = { title: "Größe", labels: ["ui", "bug"], body: "a\r\nb" };
    const { status, data, headers } = await octokit.issues.create({ ...repo, ...issue });
    return [status, data, headers["x-github-request-id"]];
  },

  listIssues() {
    return octokit.paginate(octokit.issues.listForRepo, { ...repo, state: "open", labels: "bug,help wanted" });
  },

  async readFile() {
    const file = { path: "docs/read me.md", ref: "release/1.0", mediaType: { format: "raw" } };
    const { data } = await octokit.repos.getContent({ ...repo, ...file });
    return data;
  },

  async renderMarkdown() {
    const headers = { "X-GitHub-Api-Version": "2022-11-28" };
    const { data } = await octokit.markdown.renderRaw({ data: "# Größe\n\n  two  spaces\n", headers });
    return data;
  },
};

try {
  console.log(JSON.stringify(await calls[name]()));
} catch (error) {
  console.log(error.message);
  process.exitCode = 1;
}
