//! `authrai plan` and `apply`. They start here, because the CLI crate cannot read every file.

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

/// Reads the files, and connects to the environment that they are for.
async fn prepare(flags: &ArgMatches) -> Result<(Client, Input), Failure> {
    let input = Input::read(flags)?;

    let client = Client::new(flags, false)?;
    input.check_tenant(&client).await?;
    Ok((client, input))
}
