//! Finds the serializable types and the tag tables in a source file, as one version sees them.

use proc_macro2::Delimiter;

use super::tokens::{Token, render, split_list};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Declared with a `stored_` macro, or a table.
    Tagged,
    /// Derives `Deserialize`.
    Decodable,
    /// Derives only `Serialize`, for JSON or a digest.
    EncodeOnly,
    Alias,
    /// A constant that decisions may read.
    Limit,
}

#[derive(Debug)]
pub struct Definition {
    pub name: String,
    pub kind: Kind,
    /// The fields, variants or rows, in order.
    pub members: Vec<String>,
}

/// Returns the definitions in `tokens`, without the members that are newer than `version`.
pub fn definitions(tokens: &[Token], version: u32) -> Vec<Definition> {
    let mut found = Vec::new();
    for (index, token) in tokens.iter().enumerate() {
        let rest = &tokens[index + 1..];
        let definition = match (token.word(), rest) {
            ("struct" | "enum", _) => derived(&tokens[..index], rest, version),
            ("type", _) => alias(rest, version),
            ("static", [name, ..]) if name.word() == "VARIABLES" => variables(rest, version),
            (name, [bang, body, ..]) if bang.word() == "!" => tagged(name, body.inner(), version),
            _ => None,
        };

        // In a macro's definition, the name is a metavariable.
        found.extend(definition.filter(|definition| definition.name != "$"));

        // Aliases inside a block are associated types, which fields do not name.
        let nested = definitions(token.inner(), version).into_iter();
        found.extend(nested.filter(|definition| definition.kind != Kind::Alias));
    }
    found
}

/// Returns the constants in `tokens`, each with its value as the only member.
pub fn limits(tokens: &[Token]) -> impl Iterator<Item = Definition> {
    tokens.split(|token| token.word() == ";").filter_map(|statement| {
        let name = behind(statement, "const")?.first()?.word().to_owned();
        let value = render(behind(statement, "=")?);
        (name != "_").then(|| Definition { name, kind: Kind::Limit, members: vec![value] })
    })
}

/// Reads a struct or an enum, given the tokens before and after its keyword.
fn derived(before: &[Token], after: &[Token], version: u32) -> Option<Definition> {
    let attributes = before.iter().rev().map_while(|token| match token {
        Token::Attribute(attribute) => Some(format!("#[{attribute}]")),
        _ => None,
    });
    let (derives, mut members): (Vec<_>, Vec<_>) =
        attributes.partition(|attribute| attribute.starts_with("#[derive"));

    let kind = if derives.concat().contains("Deserialize") {
        Kind::Decodable
    } else if derives.concat().contains("Serialize") {
        Kind::EncodeOnly
    } else {
        return None;
    };

    // With `from` or `try_from`, another type is stored in this one's place.
    if !members.concat().contains("from = ") {
        let body =
            after.iter().find(|token| matches!(token, Token::Group(..)) || token.word() == ";")?;
        members.extend(visible(split_list(body.inner()), version));
    }
    Some(Definition { name: after.first()?.word().to_owned(), kind, members })
}

fn alias(after: &[Token], version: u32) -> Option<Definition> {
    let statement = until(after, ";");
    let members = visible([behind(statement, "=")?], version);
    Some(Definition { name: statement.first()?.word().to_owned(), kind: Kind::Alias, members })
}

/// Reads a macro's invocation, if it assigns tags.
fn tagged(macro_name: &str, body: &[Token], version: u32) -> Option<Definition> {
    let mut name = format!("{macro_name}!");
    let members = match macro_name {
        "stored_enum" | "stored_tags" | "stored_record" => {
            let declaration = behind(body, "enum")?;
            name = declaration.first()?.word().to_owned();
            visible(declaration.iter().flat_map(|token| split_list(token.inner())), version)
        }
        "replies" => visible(split_list(body), version),
        "commands" | "contents" => {
            let rows = behind(body, ";")?.split(|token| token.word() == ";");
            let heads: Vec<_> = rows.filter(|row| !row.is_empty()).map(row_head).collect();
            visible(heads.iter().map(Vec::as_slice), version)
        }
        _ => return None,
    };
    Some(Definition { name, kind: Kind::Tagged, members })
}

/// Reduces a row such as `6 Agent(agent => Arc<Agent>): ...` to `6 Agent(Arc<Agent>)`.
fn row_head(row: &[Token]) -> Vec<Token> {
    let head = until(row, ":").iter().map(|token| match behind(token.inner(), "=>") {
        Some(payload) => Token::Group(Delimiter::Parenthesis, payload.to_vec()),
        None => token.clone(),
    });
    head.collect()
}

/// Reads the names of the attributes that policy conditions can use. Their order is irrelevant.
fn variables(after: &[Token], version: u32) -> Option<Definition> {
    let table = behind(until(after, ";"), "=")?.last()?;

    let mut members = Vec::new();
    for row in split_list(table.inner()) {
        let since = behind(row, "since").and_then(|rest| number(rest.first()?.inner().first()?));
        let name = row.iter().flat_map(Token::inner).find(|token| token.word().starts_with('"'))?;
        if since.is_none_or(|since| since <= version) {
            members.push(name.word().to_owned());
        }
    }
    members.sort();
    Some(Definition { name: "VARIABLES".into(), kind: Kind::Tagged, members })
}

/// Formats the members that `version` encodes.
fn visible<'a>(members: impl IntoIterator<Item = &'a [Token]>, version: u32) -> Vec<String> {
    let encoded = members.into_iter().filter(|member| is_encoded(member, version));
    encoded.map(|member| render(&without_newer(member, version))).collect()
}

fn is_encoded(member: &[Token], version: u32) -> bool {
    let is_skipped =
        member.iter().any(|token| matches!(token, Token::Attribute(text) if text == "serde(skip)"));
    !is_skipped && since(member).is_none_or(|since| since <= version)
}

/// Returns the version in `TAG (since N) ...`, `name: Since<N, T>` or `Since<N, T>`.
fn since(member: &[Token]) -> Option<u32> {
    if let [keyword, version] = member.get(1)?.inner()
        && keyword.word() == "since"
    {
        return number(version);
    }

    let field_type = behind(member, ":").unwrap_or(member);
    if until(field_type, "<").last()?.word() != "Since" {
        return None;
    }
    number(behind(field_type, "<")?.first()?)
}

/// Removes the newer elements of all tuples and variants within a member.
fn without_newer(member: &[Token], version: u32) -> Vec<Token> {
    let mut kept: Vec<Token> = Vec::new();
    for token in member {
        let Token::Group(delimiter, inner) = token else {
            kept.push(token.clone());
            continue;
        };

        let elements: Vec<_> = split_list(inner)
            .into_iter()
            .filter(|element| is_encoded(element, version))
            .map(|element| without_newer(element, version))
            .collect();
        let inner = elements.join(&Token::Word(",".into()));

        let is_payload =
            kept.last().is_some_and(|last| last.word().ends_with(char::is_alphanumeric));
        if is_payload && matches!(render(&inner).as_str(), "" | "()") {
            // An empty payload takes no bytes, however it is written.
            continue;
        }
        if !is_payload && *delimiter == Delimiter::Parenthesis && elements.len() == 1 {
            // A tuple of one is encoded like its element.
            kept.extend(inner);
        } else {
            kept.push(Token::Group(*delimiter, inner));
        }
    }
    kept
}

fn number(token: &Token) -> Option<u32> {
    token.word().parse().ok()
}

/// Returns the tokens before the first `word`, or all of them.
fn until<'a>(tokens: &'a [Token], word: &str) -> &'a [Token] {
    tokens.split(|token| token.word() == word).next().unwrap_or_default()
}

/// Returns the tokens after the first `word`.
fn behind<'a>(tokens: &'a [Token], word: &str) -> Option<&'a [Token]> {
    let index = tokens.iter().position(|token| token.word() == word)?;
    Some(&tokens[index + 1..])
}
