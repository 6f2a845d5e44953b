//! Token trees without the parts that cannot affect an encoding, such as comments and visibility.

use proc_macro2::{Delimiter, TokenStream, TokenTree};

#[derive(Debug, Clone)]
pub enum Token {
    /// An identifier, a literal or punctuation.
    Word(String),
    Group(Delimiter, Vec<Token>),
    /// The contents of a `derive` or `serde` attribute.
    Attribute(String),
}

impl Token {
    /// Returns the word, or an empty string for other tokens.
    pub fn word(&self) -> &str {
        if let Self::Word(word) = self { word } else { "" }
    }

    /// Returns a group's contents, or nothing for other tokens.
    pub fn inner(&self) -> &[Token] {
        if let Self::Group(_, tokens) = self { tokens } else { &[] }
    }
}

pub fn tokenize(code: &str) -> Vec<Token> {
    simplify(code.parse().expect("valid Rust"))
}

fn simplify(stream: TokenStream) -> Vec<Token> {
    let mut tokens: Vec<Token> = Vec::new();
    let mut trees = stream.into_iter().peekable();
    let is_one_of = |tree: &TokenTree, characters: &str| matches!(tree, TokenTree::Punct(punct) if characters.contains(punct.as_char()));

    while let Some(tree) = trees.next() {
        if let TokenTree::Group(group) = &tree {
            let inner = simplify(group.stream());
            if tokens.pop_if(|last| last.word() == "#").is_some() {
                if inner.first().is_some_and(|name| ["derive", "serde"].contains(&name.word())) {
                    tokens.push(Token::Attribute(render(&inner)));
                }
            } else if tokens.pop_if(|last| last.word() == "$").is_some() {
                // A repetition in a macro's definition. Its rows are read from the invocation.
                trees.next_if(|next| is_one_of(next, ",;"));
                trees.next();
            } else {
                tokens.push(Token::Group(group.delimiter(), inner));
            }
            continue;
        }

        let word = tree.to_string();
        if word == "pub" {
            trees.next_if(is_visibility_scope);
        } else if word == ":" && trees.next_if(|next| is_one_of(next, ":")).is_some() {
            // Keep only a path's last segment, so that types can move.
            tokens.pop();
        } else if is_one_of(&tree, "=-") && trees.next_if(|next| is_one_of(next, ">")).is_some() {
            tokens.push(Token::Word(format!("{word}>")));
        } else {
            tokens.push(Token::Word(word));
        }
    }
    tokens
}

fn is_visibility_scope(tree: &TokenTree) -> bool {
    let TokenTree::Group(group) = tree else { return false };
    let scope = group.stream().to_string();
    scope == "crate" || scope == "super" || scope.starts_with("in ")
}

/// Splits a list at the commas that are outside generic arguments.
pub fn split_list(tokens: &[Token]) -> Vec<&[Token]> {
    let mut depth = 0;
    let items = tokens.split(|token| {
        match token.word() {
            "<" => depth += 1,
            ">" => depth -= 1,
            _ => {}
        }
        depth == 0 && token.word() == ","
    });
    items.filter(|item| !item.is_empty()).collect()
}

/// Formats tokens on one line, much as rustfmt would.
pub fn render(tokens: &[Token]) -> String {
    let mut text = String::new();
    for token in tokens {
        let part = match token {
            Token::Attribute(attribute) => format!("#[{attribute}] "),
            Token::Group(Delimiter::Brace, inner) => format!(" {{ {} }}", render(inner)),
            Token::Group(Delimiter::Bracket, inner) => format!("[{}]", render(inner)),
            Token::Group(_, inner) => format!("({})", render(inner)),
            Token::Word(word) => match word.as_str() {
                "," | ":" | ";" => format!("{word} "),
                "=" | "=>" => format!(" {word} "),
                _ => word.clone(),
            },
        };

        let follows_word = text.ends_with(|last: char| last.is_alphanumeric() || last == ')');
        if follows_word && part.starts_with(char::is_alphanumeric) {
            text.push(' ');
        }
        text.push_str(&part);
    }
    text.replace(", >", ">").replace("(since ", " (since ")
}
