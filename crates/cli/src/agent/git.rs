//! Git's protocol for credential helpers (git-credential(1)).

use std::io::stdin;

use clap::{Arg, ArgMatches, Command};
use serde_json::Value;
use url::Url;

use super::{
    cache::TokenResponse,
    flags::{resource, text},
};
use crate::{
    Failure, model,
    output::{print, unreadable},
};

/// Returns the command, without the flags of a token request.
pub fn command() -> Command {
    let operation = "What git asks for. Only `get` does anything";
    Command::new("git-credential")
        .about("Give git a token for a gateway, as its credential helper")
        .arg(Arg::new("operation").value_name("OPERATION").help(operation).required(true))
}

/// Reads git's request, and returns whether it wants a password for the host of `--resource`. No
/// other host gets the token, even if git is configured to ask for all of them.
pub async fn is_asked(flags: &ArgMatches) -> Result<bool, Failure> {
    let mut protocol = String::new();
    let mut host = String::new();
    for line in stdin().lines() {
        let line = line.map_err(|error| unreadable(&"git's request", &error))?;
        match line.split_once('=') {
            Some(("protocol", value)) => value.clone_into(&mut protocol),
            Some(("host", value)) => value.clone_into(&mut host),
            Some(_) => {}
            None => break,
        }
    }
    if text(flags, "operation") != Some("get") {
        return Ok(false);
    }

    let resource = resource(flags).await?.unwrap_or_default();
    let origins = Url::parse(&resource).ok().zip(Url::parse(&format!("{protocol}://{host}")).ok());
    Ok(origins.is_some_and(|(ours, asked)| ours.origin() == asked.origin()))
}

/// Prints the token in a token endpoint's response as git's password.
pub fn respond(response: Result<Value, Failure>) -> Result<(), Failure> {
    match response.and_then(|response| model::parse::<TokenResponse>(&response)) {
        Ok(token) => print(&format!("username=authrai\npassword={}\n", token.access_token)),
        // Otherwise git would wait for someone to type a password.
        Err(failure) => print("quit=true\n").and(Err(failure)),
    }
}
