//! Domain records.

use std::{ops::Bound, sync::Arc};

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::{
    Millis, characters,
    codec::{self, stored_enum, stored_tags},
    collections::{Record, Table, deref_to_table},
    id::{DomainId, OrgId, Tenant},
    limits,
};

stored_tags! {
    pub enum DomainStatus {
        /// The record has not been looked up yet.
        1 => Pending = "pending",
        /// The latest lookup found the record.
        2 => Verified = "verified",
        /// The latest lookup did not find the record.
        3 => Failed = "failed",
    }
}

stored_enum! {
    /// The result of a TXT lookup.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum TxtLookup {
        /// TXT records: at most [`limits::DOMAIN_SEEN_MAX`], each with at most
        /// [`limits::DOMAIN_SEEN_MAX_CHARS`] characters.
        1 => Texts(Vec<String>),
        /// The name exists and has no TXT record.
        2 => NoTexts,
        /// The name does not exist.
        3 => NoName,
    }
}

impl TxtLookup {
    /// Formats the result for display, one line per record.
    pub fn lines(&self) -> Vec<String> {
        match self {
            Self::Texts(texts) => texts.clone(),
            Self::NoTexts => vec!["NOERROR: the name exists and has no TXT record".to_owned()],
            Self::NoName => vec!["NXDOMAIN: the name does not exist".to_owned()],
        }
    }

    fn texts(&self) -> &[String] {
        match self {
            Self::Texts(texts) => texts,
            Self::NoTexts | Self::NoName => &[],
        }
    }

    pub(super) fn has_record(&self, value: &str) -> bool {
        self.texts().iter().any(|text| text == value)
    }

    pub(super) fn is_bounded(&self) -> bool {
        let texts = self.texts();
        texts.len() <= limits::DOMAIN_SEEN_MAX
            && texts.iter().all(|text| {
                text.chars().count() <= limits::DOMAIN_SEEN_MAX_CHARS
                    && !text.chars().any(characters::is_control)
            })
    }
}

/// An organization's domain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DnsDomain {
    pub id: DomainId,
    /// The organization claiming the domain.
    pub org: OrgId,
    /// The name in lowercase ASCII, with Punycode (`xn--…`) labels and no trailing dot.
    pub name: Arc<str>,
    /// The challenge, encoded by [`DnsDomain::txt_value`].
    pub challenge: [u8; 32],
    pub status: DomainStatus,
    /// The result of the latest lookup.
    pub seen: Option<TxtLookup>,
    /// The id of the latest lookup.
    pub last_check: Option<[u8; 16]>,
    /// The time of the latest lookup.
    pub last_checked_at: Option<Millis>,
    /// The number of lookups.
    pub epoch: u64,
    /// When the domain was added.
    pub created_at: Millis,
    /// When the domain became verified.
    pub verified_at: Option<Millis>,
    /// When a previously verified domain's record went missing.
    pub lost_at: Option<Millis>,
}

/// The label of the TXT record.
const CHALLENGE_LABEL: &str = "_authrai-challenge";

impl DnsDomain {
    /// Returns the name of the TXT record.
    pub fn txt_name(&self) -> String {
        format!("{CHALLENGE_LABEL}.{}", self.name)
    }

    /// Returns the value of the TXT record.
    pub fn txt_value(&self) -> String {
        format!("authrai-verification={}", URL_SAFE_NO_PAD.encode(self.challenge))
    }

    /// Returns the audit chain for the domain's events. Domains are organization-wide.
    pub(crate) fn chain(&self) -> Tenant {
        Tenant::live(self.org)
    }
}

impl Record for DnsDomain {
    type Id = DomainId;
    type List = OrgId;

    fn place(&self) -> (Self::List, Self::Id) {
        (self.org, self.id)
    }

    /// Only domains that have been verified at some point are rechecked.
    fn due_at(&self) -> Option<Millis> {
        let was_verified = self.verified_at.is_some() || self.lost_at.is_some();
        was_verified.then_some(self.last_checked_at.unwrap_or(self.created_at))
    }

    fn quota(&self) -> (OrgId, u64) {
        (self.org, codec::encoded_len(self) as u64 + limits::ITEM_INDEX_BYTES)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Domains {
    table: Table<DnsDomain>,
    /// Verified domains by name.
    pub holders: OrdMap<Arc<str>, DomainId>,
    /// Each organization's verified domain names, sorted, as shown in verdicts.
    verified: OrdMap<OrgId, Arc<[Arc<str>]>>,
}

deref_to_table!(Domains, DnsDomain);

impl Domains {
    /// Returns an organization's sorted verified domain names, or `None` if it has none.
    pub fn verified(&self, org: OrgId) -> Option<&Arc<[Arc<str>]>> {
        self.verified.get(&org)
    }

    /// Returns the domains to recheck: those that have been verified at some point and have not
    /// been checked since `checked_by`.
    ///
    /// The least recently checked domain comes first, starting after the cursor `place`. Each
    /// domain is paired with its own cursor.
    pub fn to_recheck(
        &self,
        place: (Millis, DomainId),
        checked_by: Millis,
    ) -> impl Iterator<Item = ((Millis, DomainId), &Arc<DnsDomain>)> {
        self.table
            .schedule(Bound::Excluded(place))
            .take_while(move |(at, _)| *at <= checked_by)
            .filter_map(|(at, id)| Some(((at, id), self.get(&id)?)))
    }

    pub(crate) fn insert(&mut self, domain: Arc<DnsDomain>) {
        self.remove(domain.id);
        if domain.status == DomainStatus::Verified {
            self.holders.insert(Arc::clone(&domain.name), domain.id);
        }

        let org = domain.org;
        self.table.insert(domain);
        self.collect_verified(org);
    }

    pub(crate) fn remove(&mut self, id: DomainId) {
        let Some(old) = self.table.remove(&id) else { return };
        if self.holders.get(&old.name) == Some(&old.id) {
            self.holders.remove(&old.name);
        }
        self.collect_verified(old.org);
    }

    fn collect_verified(&mut self, org: OrgId) {
        let verified = self.list(&org).filter(|domain| domain.status == DomainStatus::Verified);
        let mut names: Vec<_> = verified.map(|domain| Arc::clone(&domain.name)).collect();
        names.sort_unstable();

        if names.is_empty() {
            self.verified.remove(&org);
        } else {
            self.verified.insert(org, names.into());
        }
    }
}
