//! Calls an MCP server's `list_files` tool. The SDK discovers the authorization server.
//!
//! With `AGENT_ID`, it acts as that agent. Otherwise, it acts on behalf of a person and talks to
//! the test as described in `tests/e2e/people/test_browser_clients.py`.

use std::{env, error::Error, fs, io};

use rmcp::{
    ServiceExt,
    model::{CallToolRequestParams, ContentBlock},
    transport::{
        StreamableHttpClientTransport,
        auth::{
            AuthClient, AuthorizationRequest, ClientCredentialsConfig, JwtSigningAlgorithm,
            OAuthState,
        },
        streamable_http_client::StreamableHttpClientTransportConfig,
    },
};

type Outcome<T> = Result<T, Box<dyn Error>>;
type Http = AuthClient<reqwest::Client>;

fn variable(name: &str) -> Outcome<String> {
    Ok(env::var(name).map_err(|error| format!("{name}: {error}"))?)
}

fn read_line() -> Outcome<String> {
    Ok(io::stdin().lines().next().ok_or("the input has ended")??)
}

fn authorized(oauth: OAuthState) -> Outcome<Http> {
    let manager = oauth.into_authorization_manager().ok_or("the client got no token")?;
    Ok(AuthClient::new(reqwest::Client::new(), manager))
}

async fn list_files(url: &str, http: &Http) -> Outcome<String> {
    let config = StreamableHttpClientTransportConfig::with_uri(url);
    let client = ().serve(StreamableHttpClientTransport::with_client(http.clone(), config)).await?;
    let response = client.call_tool(CallToolRequestParams::new("list_files")).await?;
    client.cancel().await?;
    match response.content.into_iter().next() {
        Some(ContentBlock::Text(text)) => Ok(text.text),
        other => Err(format!("the tool returned {other:?}").into()),
    }
}

async fn as_agent(url: &str, client_id: String) -> Outcome<()> {
    let (scopes, resource) = (vec!["files.read".to_owned()], Some(url.to_owned()));
    let config = match env::var("AGENT_KEY_FILE") {
        Ok(path) => ClientCredentialsConfig::PrivateKeyJwt {
            client_id,
            signing_key: fs::read(path)?,
            signing_algorithm: JwtSigningAlgorithm::ES256,
            token_endpoint_audience: None,
            scopes,
            resource,
        },
        Err(_) => ClientCredentialsConfig::ClientSecret {
            client_id,
            client_secret: variable("AGENT_SECRET")?,
            scopes,
            resource,
        },
    };
    let mut oauth = OAuthState::new(url, None).await?;
    oauth.authenticate_client_credentials(config).await?;
    println!("{}", list_files(url, &authorized(oauth)?).await?);
    Ok(())
}

async fn for_person(url: &str) -> Outcome<()> {
    let mut request =
        AuthorizationRequest::new(variable("REDIRECT_URI")?).with_client_name("Rust SDK");
    if let Ok(document) = env::var("DOCUMENT_URL") {
        request = request.with_client_metadata_url(document);
    }
    let mut oauth = OAuthState::new(url, None).await?;
    oauth.start_authorization(request).await?;
    println!("{}", oauth.get_authorization_url().await?);
    oauth.handle_callback_url(&read_line()?).await?;
    let http = authorized(oauth)?;
    println!("{} {}", list_files(url, &http).await?, http.get_access_token().await?);
    http.auth_manager.lock().await.refresh_token().await?;
    println!("{} {}", list_files(url, &http).await?, http.get_access_token().await?);
    read_line()?;
    let error = list_files(url, &http).await.err().ok_or("the tool still responds")?;
    println!("refused: {error}");
    Ok(())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Outcome<()> {
    let url = variable("MCP_URL")?;
    match env::var("AGENT_ID") {
        Ok(agent) => as_agent(&url, agent).await,
        Err(_) => for_person(&url).await,
    }
}
