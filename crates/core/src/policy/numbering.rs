//! Formats rule positions for display. Messages number rules from 1, whereas indexes and paths in
//! the API start at 0.

/// Converts a zero-based rule index to the number shown to people.
pub fn rule_number(index: impl Into<u64>) -> u64 {
    index.into().saturating_add(1)
}

/// Describes a rule path in words: `rules[0].tools[1]` becomes "item 2 of tools in rule 1". Other
/// paths are returned unchanged.
pub fn path_in_words(path: &str) -> String {
    let Some((owner, index, field)) = split_at_rule(path) else { return path.to_owned() };

    let mut words = format!("rule {}", rule_number(index));
    if !owner.is_empty() {
        words = format!("{words} of {owner}");
    }

    match split_item(field) {
        Some((list, item)) => format!("item {} of {list} in {words}", u64::from(item) + 1),
        None if field.is_empty() => words,
        None => format!("{field} in {words}"),
    }
}

/// Splits `changes[2].policy.rules[0].effect` into `changes[2].policy`, 0 and `effect`.
fn split_at_rule(path: &str) -> Option<(&str, u32, &str)> {
    let (owner, rest) = match path.strip_prefix("rules[") {
        Some(rest) => ("", rest),
        None => path.split_once(".rules[")?,
    };
    let (index, field) = rest.split_once(']')?;
    Some((owner, index.parse().ok()?, field.strip_prefix('.').unwrap_or(field)))
}

/// Splits `tools[1]` into `tools` and 1.
fn split_item(field: &str) -> Option<(&str, u32)> {
    let (list, index) = field.strip_suffix(']')?.rsplit_once('[')?;
    Some((list, index.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn people_count_rules_from_one() {
        for (path, words) in [
            ("rules[0]", "rule 1"),
            ("rules[1].approvers.count", "approvers.count in rule 2"),
            ("rules[0].tools[1]", "item 2 of tools in rule 1"),
            ("changes[2].policy.rules[9].effect", "effect in rule 10 of changes[2].policy"),
            ("rules", "rules"),
            ("house_rules[0]", "house_rules[0]"),
            ("rules[x]", "rules[x]"),
        ] {
            assert_eq!(path_in_words(path), words);
        }
    }
}
