// Tunes Pagefind's ranking. tests/e2e/site/test_site_in_browser.py lists the expected results.

window.PagefindComponents.configureInstance("default", {
  // Otherwise, the shortest reference page that mentions a term would outrank the page about it.
  ranking: { termFrequency: 0, metaWeights: { title: 8, keywords: 3 } },
});
