//! Sends the operator's browser to an authorization server, and receives its redirect (RFC 8252).

use std::{net::Ipv4Addr, process::Stdio, time::Duration};

use authrai_cli::Failure;
use authrai_protocol::oauth::Form;
use authrai_sys::platform;
use futures_util::{StreamExt, stream::FuturesUnordered};
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
    process::Command,
    time::timeout,
};
use url::Url;

use super::remote::failed;

const HEAD_MAX_BYTES: u64 = 64 * 1024;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

pub struct Callback {
    listener: TcpListener,
    pub uri: String,
}

impl Callback {
    pub async fn listen(port: Option<u16>) -> Result<Self, Failure> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port.unwrap_or(0)))
            .await
            .map_err(|error| cannot_listen(&error))?;
        let address = listener.local_addr().map_err(|error| cannot_listen(&error))?;
        Ok(Self { listener, uri: format!("http://{address}/callback") })
    }

    /// Returns the parameters of the first redirect with this `state`. Other requests are ignored,
    /// since any web page can send them.
    pub async fn receive(&self, state: &str) -> Result<Form, Failure> {
        // Handle connections concurrently, because browsers open spare ones that they never use.
        let mut requests = FuturesUnordered::new();
        loop {
            tokio::select! {
                accepted = self.listener.accept() => {
                    let (stream, _) = accepted.map_err(|error| cannot_listen(&error))?;
                    requests.push(timeout(REQUEST_TIMEOUT, respond(stream, state)));
                }
                Some(handled) = requests.next() => {
                    if let Ok(Some(parameters)) = handled {
                        return Ok(parameters);
                    }
                }
            }
        }
    }
}

async fn respond(mut stream: TcpStream, state: &str) -> Option<Form> {
    let (reader, mut writer) = stream.split();
    let mut lines = BufReader::new(reader.take(HEAD_MAX_BYTES)).lines();
    let request = lines.next_line().await.ok()??;
    // Drain the headers, because closing a socket with unread data resets the connection.
    while !lines.next_line().await.ok()??.is_empty() {}

    let parameters = request
        .strip_prefix("GET /callback?")
        .and_then(|rest| rest.split(' ').next())
        .and_then(|query| Form::read(query.as_bytes()).ok())
        .filter(|parameters| parameters.get("state") == Some(state));

    let (status, text) = if parameters.is_some() {
        ("200 OK", "You can close this tab, and return to the terminal.")
    } else {
        ("400 Bad Request", "This is not the sign-in that the terminal is waiting for.")
    };
    let response = format!(
        "HTTP/1.1 {status}\r\nContent-Type: text/plain\r\nContent-Length: {}\r\n\
         Cache-Control: no-store\r\nConnection: close\r\n\r\n{text}",
        text.len()
    );
    // Ignore write errors. The authorization code is valid even if the tab has been closed.
    let _ = writer.write_all(response.as_bytes()).await;
    parameters
}

/// Opens `url` with `$BROWSER` or the system's default. Errors are ignored, because the caller also
/// prints the URL.
pub fn open_browser(url: &Url) {
    let default = if platform::is_linux() { "xdg-open" } else { "open" };
    let browser = std::env::var("BROWSER").unwrap_or_else(|_| default.to_owned());
    let words = shlex::split(&browser).unwrap_or_default();
    let Some((program, args)) = words.split_first() else { return };

    let mut command = Command::new(program);
    command.args(args.iter().map(|arg| arg.replace("%s", url.as_str())));
    if !browser.contains("%s") {
        command.arg(url.as_str());
    }

    command.env_remove("AUTHRAI_KEY").env_remove("AUTHRAI_OPERATOR_KEY");
    let _ = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
}

fn cannot_listen(error: &std::io::Error) -> Failure {
    failed(format!("cannot listen for the sign-in: {error}. Choose another --callback-port"))
}
