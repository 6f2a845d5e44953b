//! `authrai token tree`: draws a delegation's active tokens, each under its parent.

use std::collections::{HashMap, HashSet};

use authrai_core::id::{AgentId, TokenId};
use clap::{Arg, ArgMatches, Command, value_parser};
use serde_json::{Map, Value};

use crate::{
    Failure, flag,
    model::{self, Items, Token, TokenList},
    output,
    remote::{
        api::{
            client::Client,
            lookup::{self, Match},
            nouns,
            render::{self, Format, items},
            request::Request,
        },
        show::{
            names,
            table::{Column, Fit, table},
            value::Reader,
        },
    },
    styled::{self, Look, Text},
};

/// `authrai token tree`
pub fn command() -> Command {
    let of = "Any token in the delegation, its ID, or an agent whose delegations to show";
    let limit =
        flag::with_value("limit", "NUMBER", "Maximum number of delegations to show for an agent");
    Command::new("tree")
        .about("Show a delegation's active tokens as a tree")
        .arg(Arg::new("of").value_name("TOKEN|AGENT").help(of).required(true))
        .arg(limit.value_parser(value_parser!(u8).range(1..=100)).default_value("10"))
}

/// Runs `authrai token tree`.
///
/// # Errors
/// If there is no such active token or agent.
pub async fn run(flags: &ArgMatches) -> Result<(), Failure> {
    let client = Client::new(flags, false)?;
    let given = flags.get_one::<String>("of").map_or("", String::as_str);
    let limit = flags.get_one::<u8>("limit").map_or(1, |limit| usize::from(*limit));
    let nouns: Vec<_> = ["agent", "tok"].into_iter().filter_map(nouns::with_prefix).collect();
    let id = lookup::id(flags, &nouns, given, Match::AnyCase).await?;
    let (starts, has_more) = starting_tokens(&client, &id).await?;

    let mut roots = Vec::new();
    let mut fetched = HashMap::new();
    for json in starts {
        let token: Token = model::parse(&json)?;
        let root = token.root_token_id.unwrap_or_else(|| token.token_id.clone());
        if !roots.contains(&root) {
            roots.push(root);
        }
        fetched.insert(token.token_id, json);
    }

    let mut tokens = Vec::new();
    let mut names = Map::new();
    let mut root_tokens = Vec::new();
    for root in roots.iter().take(limit) {
        let token = match fetched.remove(root) {
            Some(token) => token,
            None => client.send(&Request::get(&format!("/v1/tokens/{root}"))).await?,
        };
        let mut derived = client.all(list_request("root_id", root)).await?;
        names.extend(derived["names"].as_object().cloned().unwrap_or_default());
        if let Value::Array(rows) = derived["data"].take() {
            tokens.extend(rows);
        }
        tokens.push(token.clone());
        root_tokens.push(token);
    }
    names.extend(names::of(&client, &root_tokens.into()).await);

    // `json!` would copy every token.
    let page = Value::from_iter([("data", Value::Array(tokens)), ("names", Value::Object(names))]);
    match Format::of(flags) {
        Format::Table => styled::show(&draw_tree(&model::parse(&page)?, &id, styled::columns()))?,
        format => render::print_response(&page, true, format)?,
    }

    if has_more || roots.len() > limit {
        let shown = roots.len().min(limit);
        output::note(&format!(
            "showing the newest {shown}. For more, raise --limit or specify a token"
        ));
    }
    Ok(())
}

fn list_request(filter: &str, id: &str) -> Request {
    Request::get("/v1/tokens").or_query(filter, id).or_query("limit", "100")
}

/// Returns the tokens to start from, and whether there are more. `id` is either the ID of a single
/// token, or the ID of an agent, whose newest tokens are returned.
async fn starting_tokens(client: &Client, id: &str) -> Result<(Vec<Value>, bool), Failure> {
    if id.parse::<TokenId>().is_ok() {
        let token = client.send(&Request::get(&format!("/v1/tokens/{id}"))).await?;
        return Ok((vec![token], false));
    }

    let page = client.send(&list_request("agent_id", id)).await?;
    let TokenList { has_more, .. } = model::parse(&page)?;
    Ok((items(&page["data"]).to_vec(), has_more))
}

/// Renders a page of tokens as a table, highlighting `marked`.
fn draw_tree(page: &Items<Token>, marked: &str, room: usize) -> Vec<Text> {
    let rows = branches(&page.data);
    if rows.is_empty() {
        return Text::from("The agent has no active tokens.").wrapped(room);
    }

    let reader = Reader::new(&page.names);
    let tokens: Vec<_> = rows.iter().map(|(_, token)| *token).collect();
    let columns = vec![
        Column::of("agent", Fit::Cut, &rows, |(branch, token)| {
            let mark = if token.token_id == marked { " ←" } else { "" };
            Look::Faint.of(branch)
                + reader.text("agent_id", &token.agent_id)
                + Look::Strong.of(mark)
        }),
        Column::of("scope", Fit::Cut, &tokens, |token| reader.list("scope", &token.scope)),
        Column::of("resource", Fit::Cut, &tokens, |token| {
            reader.text("target_service", &token.target_service)
        }),
        Column::of("expires", Fit::Whole, &tokens, |token| {
            reader.text("expires_at", &token.expires_at)
        }),
        Column::of("id", Fit::Whole, &tokens, |token| Look::Faint.of(&token.token_id)).optional(),
        Column::of("on behalf of", Fit::Cut, &tokens, |token| person(token, &reader)).optional(),
    ];

    table(columns, room)
}

/// Names the person that a token acts for. Returns empty text if the subject is an agent, because
/// that agent is already shown at the root of the tree.
fn person(token: &Token, reader: &Reader<'_>) -> Text {
    if token.subject.parse::<AgentId>().is_ok() {
        return Text::default();
    }
    reader.text("subject", &token.subject)
}

/// Returns the tokens in depth-first order, each with its tree-drawing prefix. `tokens` must be
/// newest first. Roots keep that order, and children are listed oldest first.
fn branches(tokens: &[Token]) -> Vec<(String, &Token)> {
    let ids: HashSet<_> = tokens.iter().map(|token| &token.token_id).collect();
    let mut children: HashMap<Option<&String>, Vec<&Token>> = HashMap::new();
    for token in tokens {
        let parent = token.parent_token_id.as_ref().filter(|parent| ids.contains(parent));
        children.entry(parent).or_default().push(token);
    }

    let roots = children.remove(&None).unwrap_or_default().into_iter().rev();
    let mut stack: Vec<_> = roots.map(|token| (String::new(), String::new(), token)).collect();
    let mut rows = Vec::new();
    while let Some((branch, trunk, token)) = stack.pop() {
        let below = children.remove(&Some(&token.token_id)).unwrap_or_default();
        for (index, child) in below.into_iter().enumerate() {
            let (fork, indent) = if index == 0 { ("└─ ", "   ") } else { ("├─ ", "│  ") };
            stack.push((format!("{trunk}{fork}"), format!("{trunk}{indent}"), child));
        }
        rows.push((branch, token));
    }
    rows
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_token_is_drawn_under_its_parent_or_as_a_root() {
        let pairs = [("e", "gone"), ("d", "a"), ("c", "b"), ("b", "a"), ("a", "")];
        let tokens = pairs.map(|(id, parent)| Token {
            token_id: id.into(),
            parent_token_id: Some(parent.into()),
            ..Token::default()
        });
        let row = |(branch, token): (String, &Token)| branch + &token.token_id;
        let rows: Vec<_> = branches(&tokens).into_iter().map(row).collect();
        assert_eq!(rows, ["e", "a", "├─ b", "│  └─ c", "└─ d"]);
    }
}
