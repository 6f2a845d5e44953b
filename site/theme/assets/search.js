// The search dialog. The index loads when it first opens.

const ROOT = new URL("..", import.meta.url);
const RESULTS_MAX = 20;

const dialog = /** @type {HTMLDialogElement} */ (document.querySelector("dialog.search"));
const input = /** @type {HTMLInputElement} */ (dialog.querySelector("input"));
const status = /** @type {HTMLElement} */ (dialog.querySelector("[role=status]"));
const list = /** @type {HTMLElement} */ (dialog.querySelector("ol"));

/** @type {ReturnType<typeof loadSearch> | undefined} */
let loading;

async function loadSearch() {
  const [{ createSearch }, response] = await Promise.all([
    import("./search-index.js"),
    fetch(new URL("search.json", ROOT)),
  ]);
  return createSearch((await response.json()).items);
}

/**
 * @param {string} tag
 * @param {string} text
 */
function element(tag, text) {
  return Object.assign(document.createElement(tag), { textContent: text });
}

/** @param {import("./search-index.js").Section} section */
function renderResult({ id, page, heading, lead, text }) {
  const link = document.createElement("a");
  link.href = new URL(id, ROOT).href;
  link.append(element("b", heading === page ? page : `${page} › ${heading}`), element("span", lead || text));

  const item = document.createElement("li");
  item.append(link);
  return item;
}

async function showResults() {
  loading ??= loadSearch();
  status.textContent = "Loading…";
  try {
    const search = await loading;
    const sections = search(input.value).slice(0, RESULTS_MAX);
    list.replaceChildren(...sections.map(renderResult));
    status.textContent = input.value.trim() && sections.length === 0 ? "No results. Try other words." : "";
  } catch (error) {
    status.textContent = "Cannot load the search. Check your connection, and reload the page.";
    throw error;
  }
}

function open() {
  dialog.showModal();
  input.select();
  void showResults();
}

document.querySelector(".search-button")?.addEventListener("click", open);
document.addEventListener("keydown", (event) => {
  if (event.key !== "k" || !(event.ctrlKey || event.metaKey)) return;
  event.preventDefault();
  open();
});

input.addEventListener("input", showResults);
// A link to a section of this page loads no new page. The dialog itself receives the clicks on its backdrop.
list.addEventListener("click", () => dialog.close());
dialog.addEventListener("click", (event) => event.target === dialog && dialog.close());

dialog.addEventListener("keydown", (event) => {
  // The theme has single-letter shortcuts.
  event.stopPropagation();
  if (event.isComposing) return;

  const stops = [input, ...list.querySelectorAll("a")];
  const position = stops.findIndex((stop) => stop.matches(":focus"));
  if (event.key === "ArrowDown") stops[position + 1]?.focus();
  else if (event.key === "ArrowUp") stops[position - 1]?.focus();
  else if (event.key === "Enter" && position === 0) stops[1]?.click();
  else return;
  event.preventDefault();
});
