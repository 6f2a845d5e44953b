//! Limits on lists and their pages.

/// Default size of a page.
pub const PAGE_DEFAULT: u64 = 20;
/// Largest size of a page.
pub const PAGE_MAX: u64 = 100;
/// Largest offset of a page.
pub const OFFSET_MAX: u64 = 10_000_000;
/// Largest page, unless its first result is larger.
pub const PAGE_MAX_BYTES: usize = 1024 * 1024;
/// Threads of a node that create pages at the same time.
pub const PAGE_RENDERERS_MAX: usize = 4;
/// The same for one organisation.
pub const PAGE_RENDERERS_PER_ORGANIZATION_MAX: usize = 2;
/// Requests for pages in progress on a node, including those that wait. Further ones get a 503.
pub const PAGES_WAITING_MAX: usize = 1_024;
/// The same for one organisation. Further ones get a 429.
pub const PAGES_WAITING_PER_ORGANIZATION_MAX: usize = 256;
/// People that one page of a search examines: all that an organisation can have.
pub const PEOPLE_SEARCHED_MAX: usize = authrai_core::limits::PEOPLE_PER_ORGANIZATION_MAX;
/// Keys, and as many agents, that the answer to the change of a person lists.
pub const SEEN_SECRETS_MAX: usize = 100;
/// The keys and names in the `names` of one page. Further objects stay without a name.
pub const NAMES_MAX_BYTES: usize = 256 * 1024;
/// Longest text of a search: a page of URLs, or a line of a log with the longest token.
pub const SEARCH_MAX_CHARS: usize =
    PAGE_MAX as usize * (authrai_core::limits::TARGET_SERVICE_MAX_CHARS + 1);
/// Shortest text that a search also compares with ids. Many ids contain a shorter one by chance.
pub const ID_PART_MIN_CHARS: usize = 6;
/// Characters after the prefix of a secret from which a word counts as one, and not as a name.
pub const SECRET_MIN_CHARS: usize = 32;
/// Records of the audit log after which a search looks up no further id.
pub const SEARCH_LOG_MAX_RECORDS: u64 = 80_000;
