//! `authrai check`, `plan`, `apply` and `docs schema`. They live here because the CLI crate can
//! neither read gateway files nor run tests.

pub mod check;
mod gateways;
mod input;

use authrai_cli::{
    Failure,
    remote::{Client, configuration},
};
use clap::ArgMatches;

use self::input::Input;

/// Runs `authrai plan`.
pub async fn plan(flags: &ArgMatches) -> Result<(), Failure> {
    let (client, input) = prepare(flags).await?;
    configuration::plan(&client, &input.files, flags).await
}

/// Runs `authrai apply`.
pub async fn apply(flags: &ArgMatches) -> Result<(), Failure> {
    let (client, input) = prepare(flags).await?;
    configuration::apply(&client, &input.files, flags).await
}

/// Runs `authrai docs schema`.
pub fn schema() -> Result<(), Failure> {
    let (tests, definitions) = authrai_api::check::schemas();
    configuration::schema(tests, definitions)
}

/// Reads the files, runs their tests, and connects to the environment that they are for.
async fn prepare(flags: &ArgMatches) -> Result<(Client, Input), Failure> {
    let mut input = Input::read(flags)?;
    check::run_tests(&mut input, flags)?;

    let client = Client::new(flags, false)?;
    input.check_tenant(&client).await?;
    Ok((client, input))
}
