// Lets readers search with whole questions. Pagefind alone requires every word and ranks whole pages, so this looks up
// each meaningful word separately, and ranks a page by its best section. tests/e2e/site has the expected results.

const STOP_WORDS = new Set(
  `a about am an and another any are as at be been by can can't could did do does doesn't don't for from gets got had happen
  happens has have how i i'm if in into is isn't it it's its let long make many me mean means much my need of on one or our per
  please possible put should so some that the their them there this to use using want was way we what what's when where
  which will with work works would you your authrai`.split(/\s+/),
);

// The documentation's term, and what readers type for it.
const SYNONYMS = {
  add: "create new register invite",
  agent: "bot",
  approve: "approval confirm",
  cli: "terminal",
  configuration: "config settings",
  create: "add new register generate",
  delegate: "pass hand",
  delete: "remove erase",
  deny: "block stop blocked forbid prevent refused rejected restrict",
  expires: "expiry expiration lifetime last",
  fails: "crash crashes crashed dies died down outage",
  issue: "get mint obtain",
  leaked: "stolen stole steal compromised exposed",
  limits: "max",
  list: "see show view",
  lost: "forgot dead failed broken",
  memory: "ram",
  node: "machine instance replica",
  organization: "org tenant customer",
  pause: "disable suspend stop",
  person: "user employee someone colleague teammate",
  remove: "delete",
  retention: "kept retain",
  revoke: "invalidate cancel kill",
  rotate: "renew regenerate reset",
  update: "change edit modify rename",
  verify: "validate check",
};

// What a word is worth, by where it occurs. `context` is the page's title, as seen from one of its sections.
const WEIGHTS = { heading: 3, keywords: 3.3, context: 2, phrase: 0.5, text: 1.5, elsewhere: 0.3 };
const SYNONYM_FACTOR = 0.8;
// The generated reference mentions everything, so it would otherwise crowd out the guides.
const REFERENCE_FACTOR = 0.85;
// Each result costs a request.
const RESULTS_MAX = 40;

const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);
const byScore = (first, second) => second.score - first.score;

function meaningfulWords(text) {
  const words =
    text
      .toLowerCase()
      .replaceAll("’", "'")
      // Anything can be set up.
      .replace(/\bset (?:it |this )?up\b/, "")
      .match(/[\p{L}\d]+(?:['_./-]+[\p{L}\d]+)*/gu) ?? [];
  return words.filter((word) => !STOP_WORDS.has(word)).map((word) => word.replace(/'s$/, ""));
}

/** Returns Pagefind's results for one word. */
async function findWord(pagefind, word) {
  const { results } = await pagefind.search(word);
  if (results.length === 0) return [];

  // Pagefind treats every word as a prefix, but "CLI" must not find "client". Quotes turn that off.
  const whole = await pagefind.search(`"${word}"`);
  if (whole.results.length > 0) {
    const ids = new Set(whole.results.map((result) => result.id));
    return results.filter((result) => ids.has(result.id) || result.matchedMetaFields?.includes("keywords"));
  }

  // It also shortens an unknown word until something matches, such as "p" for "pizza".
  const { content, meta } = await results[0].data();
  const stem = word.split(/\W/)[0].slice(0, Math.max(3, word.length - 4));
  return `${content} ${meta.keywords}`.toLowerCase().includes(stem) ? results : [];
}

/** Returns every match of a word or its synonyms. The fewer pages contain the word, the higher its `weight`. */
async function findMatches(pagefind, word, pageCount) {
  const singular = word.replace(/s$/, "");
  const synonyms = Object.keys(SYNONYMS).filter((term) =>
    SYNONYMS[term].split(" ").some((synonym) => synonym === word || synonym === singular),
  );
  const [exact, ...similar] = await Promise.all([word, ...synonyms].map((term) => findWord(pagefind, term)));

  const pages = new Set([exact, ...similar].flat().map((result) => result.id));
  const weight = Math.log(2 + pageCount / pages.size);
  // Pagefind frees a result's data when the object is garbage-collected, so a copy would not do.
  return [
    ...exact.map((result) => ({ result, word, weight })),
    ...similar.flat().map((result) => ({ result, word, weight: weight * SYNONYM_FACTOR })),
  ];
}

/** Adds up the best match of each word in the query. */
function scoreMatches(matches, worth) {
  const best = new Map();
  for (const match of matches) {
    best.set(match.word, Math.max(best.get(match.word) ?? 0, match.weight * worth(match)));
  }
  return sum([...best.values()]);
}

/** Grows from 0 toward 1, so that repeating a word helps less and less. */
const saturate = (count) => count / (count + 1);

/** Estimates a match's worth without loading its page. */
function estimate(match) {
  return match.result.matchedMetaFields ? WEIGHTS.context : WEIGHTS.text * saturate(match.result.words.length);
}

/** Splits a page at its headings. Positions count words, as those of a match do. */
function sectionsOf(page) {
  const headings = [
    { text: page.meta.title, location: 0 },
    ...page.anchors.filter(({ element }) => /^h\d/.test(element)),
  ];
  return headings.map(({ id, text, location }, index) => ({
    id,
    heading: text,
    start: location,
    textStart: location + text.split(/\s+/).length,
    end: headings[index + 1]?.location ?? page.word_count,
  }));
}

/** Whether two of the query's words occur with at most one word between them. */
function areAdjacent(match, other, section) {
  if (match.word === other.word) return false;

  const positions = match.result.words.filter((position) => position >= section.start && position < section.end);
  return positions.some((position) => other.result.words.some((neighbor) => Math.abs(neighbor - position) <= 2));
}

function scoreSection(section, matches) {
  const count = (match, end) =>
    match.result.words.filter((position) => position >= section.start && position < end).length;
  const inHeading = matches.filter((match) => count(match, section.textStart) > 0);

  const score = scoreMatches(matches, (match) => {
    const fields = match.result.matchedMetaFields ?? [];
    const topic = Math.max(
      inHeading.includes(match) ? WEIGHTS.heading : 0,
      fields.includes("keywords") ? WEIGHTS.keywords : 0,
      fields.includes("title") ? WEIGHTS.context : 0,
      WEIGHTS.text * saturate(count(match, section.end)),
    );
    return topic + WEIGHTS.elsewhere * saturate(match.result.words.length / 3);
  });

  // For "revoke token", prefer "Revoke a token" to "Revoke a person's tokens", and a title to a subheading.
  const headingWords = meaningfulWords(section.heading.replaceAll("-", " ")).length;
  const precision = inHeading.length / Math.max(headingWords, inHeading.length, 1);
  const headingBonus = scoreMatches(inHeading, () => precision * (section.id ? 0.25 : 1.2));

  // Words that stand together, as in "client credentials", say more than the same words apart.
  const inPhrase = matches.filter((match) => matches.some((other) => areAdjacent(match, other, section)));
  return score + headingBonus + scoreMatches(inPhrase, () => WEIGHTS.phrase);
}

/** Returns a page's search result, with a link to its best section. */
async function rankPage(matches) {
  const [rarest] = matches.filter((match) => match.result.words.length > 0).sort((a, b) => b.weight - a.weight);
  const page = await (rarest ?? matches[0]).result.data();
  const sections = sectionsOf(page).map((section) => ({ ...section, score: scoreSection(section, matches) }));
  const [best] = sections.sort(byScore);

  const data = { ...page, sub_results: page.sub_results.filter(({ anchor }) => anchor && anchor.id === best.id) };
  const isReference = /^\/(api|cli|reference)\/./.test(page.raw_url);
  return { id: matches[0].result.id, score: best.score * (isReference ? REFERENCE_FACTOR : 1), data: async () => data };
}

async function search(pagefind, query, options) {
  // Pagefind is better at quoted phrases and paths.
  if (/^".+"$|(^| )\//.test(query)) return pagefind.search(query, options);

  const words = [...new Set(meaningfulWords(query))];
  // A question with no other subject, such as "How does it work?", is about the product.
  if (words.length === 0) words.push("introduction");
  const asksForDefinition = words.length <= 2 && /^what(?: is|'s) an? |^what .* mean\b/i.test(query);
  if (asksForDefinition) words.push("glossary");
  if (/^how many /i.test(query)) words.push("limits");

  const everyPage = await pagefind.search(null);
  const matches = await Promise.all(words.map((word) => findMatches(pagefind, word, everyPage.results.length)));
  const pages = [...Map.groupBy(matches.flat(), (match) => match.result.id).values()];
  pages.sort((first, second) => scoreMatches(second, estimate) - scoreMatches(first, estimate));

  const results = await Promise.all(pages.slice(0, RESULTS_MAX).map(rankPage));
  return { results: results.sort(byScore), unfilteredResultCount: results.length };
}

const instance = window.PagefindComponents.configureInstance("default", {
  // Otherwise, the shortest reference page that mentions a term would outrank the page about it.
  ranking: { termFrequency: 0, metaWeights: { title: 8, keywords: 3, endpoint: 3 } },
});

// The search dialog has no hook for queries, so wrap the library when the dialog loads it.
let library = null;
Object.defineProperty(instance, "__pagefind__", {
  get: () => library,
  set(pagefind) {
    library = pagefind && { ...pagefind, search: (query, options) => search(pagefind, query, options) };
  },
});
