//! Tests for source precedence and validation errors.

use std::path::PathBuf;

use super::{setting::RetrySchedule, *};

fn sources(profile: Profile, file: Option<&str>, env: &[(&str, &str)]) -> Sources {
    let file = file.map(|text| {
        let path = tempfile::NamedTempFile::new().unwrap().into_temp_path().keep().unwrap();
        std::fs::write(&path, text).unwrap();
        path
    });
    let env = env.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    Sources { profile, file, env, flags: Vec::new() }
}

fn resolve(file: &str, env: &[(&str, &str)]) -> Result<Resolved, ConfigError> {
    let sources = sources(Profile::Serve, Some(file), env);
    let path = sources.file.clone().unwrap();
    let resolved = sources.resolve();
    std::fs::remove_file(path).unwrap();
    resolved
}

/// Returns the error message, with the file name normalized across runs.
fn complaint(file: &str, env: &[(&str, &str)]) -> String {
    let message = resolve(file, env).unwrap_err().to_string();
    let name = message.split(':').next().unwrap_or_default().to_owned();
    if name.starts_with('/') { message.replace(&name, "FILE") } else { message }
}

#[test]
fn flags_override_environment_file_and_defaults() {
    let file = "node_id = 2\n[tokens]\nkey_rotation_hours = 2\n[storage]\ncache_mib = 32\n";
    let env = [("AUTHRAI__NODE_ID", "3"), ("AUTHRAI_TOKENS__KEY_ROTATION_HOURS", "3")];
    let mut sources = sources(Profile::Serve, Some(file), &env);
    let (flag, key, value) = ("--node-id".to_owned(), "node_id".to_owned(), "4".to_owned());
    sources.flags.push(Flag { flag, key, value });
    let path = sources.file.clone().unwrap();

    let resolved = sources.resolve().unwrap();
    let origin =
        |name: &str| resolved.origins.iter().find(|(key, ..)| key.name == name).unwrap().2.clone();
    assert_eq!(resolved.config.node_id, 4);
    assert_eq!(origin("node_id"), Origin::Flag("--node-id".into()));
    assert_eq!(resolved.config.tokens.key_rotation_hours, 3);
    assert_eq!(
        origin("tokens.key_rotation_hours"),
        Origin::Env("AUTHRAI_TOKENS__KEY_ROTATION_HOURS".into())
    );
    assert_eq!(resolved.config.storage.cache_mib, 32);
    assert_eq!(origin("storage.cache_mib"), Origin::File(path.clone(), 5));
    assert_eq!(resolved.config.log.level, tracing::Level::INFO);
    assert_eq!(origin("log.level"), Origin::Default);
    std::fs::remove_file(path).unwrap();
}

#[test]
fn some_defaults_depend_on_other_keys() {
    let config = resolve("listen = \"0.0.0.0:9000\"\ndata_dir = \"/srv/a\"", &[]).unwrap().config;
    assert_eq!(config.public_url.0.as_str(), "http://127.0.0.1:9000");
    assert_eq!(config.tokens.issuer.0.as_str(), "http://127.0.0.1:9000");
    assert_eq!(config.secrets.key_file, PathBuf::from("/srv/a/secrets.key"));

    let config = resolve("public_url = \"https://a.example/\"", &[]).unwrap().config;
    assert_eq!(config.public_url.0.as_str(), "https://a.example");
    assert_eq!(config.tokens.issuer.0.as_str(), "https://a.example");
}

#[test]
fn dev_stores_its_data_in_the_working_directory_and_serves_metrics_beside_the_api() {
    let env = [("AUTHRAI__LISTEN", "127.0.0.1:7777")];
    let config = sources(Profile::Dev, None, &env).resolve().unwrap().config;
    assert_eq!(config.data_dir, PathBuf::from(".authrai"));
    assert_eq!(config.metrics.listen, Some(config.listen));
    let env = [("AUTHRAI_METRICS__LISTEN", "")];
    let config = sources(Profile::Dev, None, &env).resolve().unwrap().config;
    assert_eq!(config.metrics.listen, None);
}

#[test]
fn only_dev_allows_private_webhook_targets_by_default() {
    let of = |profile, env: &[(&str, &str)]| {
        sources(profile, None, env).resolve().unwrap().config.webhooks.private_hosts.allows_all()
    };
    assert!(of(Profile::Dev, &[]) && !of(Profile::Serve, &[]));
    assert!(!of(Profile::Dev, &[("AUTHRAI_WEBHOOKS__PRIVATE_HOSTS", "")]));
    assert!(!of(Profile::Serve, &[("AUTHRAI_WEBHOOKS__PRIVATE_HOSTS", "hooks.corp, 10.1.0.0/16")]));
    assert!(of(Profile::Serve, &[("AUTHRAI_WEBHOOKS__PRIVATE_HOSTS", "*")]));
}

#[test]
fn the_schedule_of_retries_is_a_list_of_seconds() {
    let steps = |text: &str| RetrySchedule::parse(text).map(|schedule| schedule.0);
    assert_eq!(steps("5,300, 1800"), Some(vec![5, 300, 1_800]));
    assert_eq!(steps(""), Some(vec![]));
    let many = vec!["1"; 33].join(",");
    for bad in ["5,", "5;300", "-1", "2592001", "1.5", many.as_str()] {
        assert_eq!(steps(bad), None, "{bad}");
    }
    let config = resolve("[webhooks]\nretry_schedule = \"1,2\"", &[]).unwrap().config;
    assert_eq!(config.webhooks.retry_schedule.0, [1, 2]);
}

#[test]
fn an_error_has_a_position_and_describes_valid_values() {
    type Case = (&'static str, &'static [(&'static str, &'static str)], &'static str);
    let cases: &[Case] = &[
        (
            "\n[tokens]\nisuer = \"x\"",
            &[],
            "FILE:3: there is no configuration key `tokens.isuer`; did you mean `tokens.issuer`?",
        ),
        (
            "issuer = \"x\"",
            &[],
            "FILE:1: there is no configuration key `issuer`; `authrai config reference` lists them \
             all",
        ),
        (
            "[zebra]\nx = 1",
            &[],
            "FILE:1: there is no configuration key `zebra`; `authrai config reference` lists them \
             all",
        ),
        (
            "",
            &[("AUTHRAI_LOG__LEVL", "info")],
            "environment variable AUTHRAI_LOG__LEVL: there is no configuration key \
             `AUTHRAI_LOG__LEVL`; did you mean `AUTHRAI_LOG__LEVEL`?",
        ),
        (
            "listen = 8080",
            &[],
            "FILE:1: `listen` is the integer 8080, but it must be an IP address with a port, such \
             as 127.0.0.1:8080; `:8080` means all IPv4 interfaces",
        ),
        (
            "node_id = \"1\"",
            &[],
            "FILE:1: `node_id` is the string \"1\", but it must be a whole number from 1 to \
             1000000",
        ),
        (
            "[storage]\ncache_mib = -5",
            &[],
            "FILE:2: `storage.cache_mib` is \"-5\", but it must be a whole number from 16 to \
             1048576",
        ),
        (
            "",
            &[("AUTHRAI_SERVER__SHUTDOWN_GRACE_S", "601")],
            "environment variable AUTHRAI_SERVER__SHUTDOWN_GRACE_S: `server.shutdown_grace_s` is \
             \"601\", but it must be a whole number from 0 to 600",
        ),
        (
            "",
            &[("AUTHRAI_DNS__SERVERS", "127.0.0.1:53,nowhere:0")],
            "environment variable AUTHRAI_DNS__SERVERS: `dns.servers` is \
             \"127.0.0.1:53,nowhere:0\", but it must be up to 8 DNS servers as host:port, separated \
             by commas, such as 9.9.9.9:53,1.1.1.1:53",
        ),
        (
            "log = 1",
            &[],
            "FILE:1: there is no configuration key `log`; `authrai config reference` lists them all",
        ),
        (
            "public_url = \"https://u:p@a.example\"",
            &[],
            "FILE:1: `public_url` is set to something else, but it must be an http or https \
             URL without a path, user, query or fragment, such as https://auth.example.com",
        ),
    ];
    for (file, env, expected) in cases {
        assert_eq!(complaint(file, env), *expected, "{file:?} {env:?}");
    }
    assert!(complaint("a = ", &[]).starts_with("FILE:1: this is not valid TOML: "));
    assert!(complaint("\u{feff}\r\nlisten =\u{a0}\":1\"", &[]).contains("no-break space"));
}

#[test]
fn all_problems_are_reported_together() {
    let error = resolve("node_id = 0\n[log]\nlevel = \"loud\"", &[("AUTHRAI_LOG__X__Y", "1")]);
    assert_eq!(error.unwrap_err().problems.len(), 3);
}

#[test]
fn variables_without_two_underscores_are_not_configuration() {
    assert!(resolve("", &[("AUTHRAI_URL", "x"), ("AUTHRAI_NODE_ID", "x"), ("A__B", "x")]).is_ok());
}

#[test]
fn a_variable_without_its_second_underscore_gets_a_suggestion() {
    let env = [("AUTHRAI_LISTEN", ":1"), ("AUTHRAI_LOG_LEVEL", "x"), ("AUTHRAI_URL", "x")];
    let sources = sources(Profile::Serve, None, &env);
    let expected = [
        ("AUTHRAI_LISTEN", "AUTHRAI__LISTEN".to_owned()),
        ("AUTHRAI_LOG_LEVEL", "AUTHRAI_LOG__LEVEL".to_owned()),
    ];
    assert_eq!(sources.misnamed_variables(), expected);
}

#[test]
fn an_address_can_omit_the_host_or_name_localhost() {
    for (text, address) in
        [(":8080", "0.0.0.0:8080"), ("localhost:8080", "127.0.0.1:8080"), ("[::1]:1", "[::1]:1")]
    {
        let env = [("AUTHRAI__LISTEN", text)];
        let config = sources(Profile::Dev, None, &env).resolve().unwrap().config;
        assert_eq!(config.listen.to_string(), address);
        assert_eq!(config.metrics.listen, Some(config.listen));
        assert!(!config.public_url.0.contains("0.0.0.0"), "{}", config.public_url.0);
    }
    for text in ["8080", ":", ":x", "localhost", "example.com:8080"] {
        assert_eq!(<std::net::SocketAddr as Setting>::parse(text), None, "{text}");
    }
}

#[test]
fn an_invalid_value_is_one_error_although_defaults_depend_on_it() {
    let mut sources = sources(Profile::Dev, None, &[("AUTHRAI__LISTEN", "nowhere")]);
    sources.env.push(("AUTHRAI_DEV__PLAN".to_owned(), "no plan".to_owned()));
    let problems = sources.resolve().unwrap_err().problems;
    let keys = problems.iter().map(|problem| problem.split('`').nth(1).unwrap());
    assert_eq!(keys.collect::<Vec<_>>(), ["listen", "dev.plan"]);
}

#[test]
fn a_dev_only_key_is_an_error_in_production() {
    let message = complaint("", &[("AUTHRAI_DEV__API_KEY", "rai_pk_live_secret")]);
    assert!(message.contains("`dev.api_key` is for `authrai dev` only"), "{message}");
    assert!(!message.contains("secret"), "{message}");
}

#[test]
fn only_the_demo_and_a_dev_plan_offer_the_sample_plans() {
    let dev = |env: &[(&str, &str)]| sources(Profile::Dev, None, env).resolve().unwrap().config;
    let names = |config: &Config| -> Vec<String> {
        config.plans.offered.0.iter().map(|plan| plan.name.clone()).collect()
    };
    assert_eq!(names(&resolve("", &[]).unwrap().config), ["unlimited"]);
    assert_eq!(names(&dev(&[])), ["unlimited"]);

    let demo = sources(Profile::Demo, None, &[]).resolve().unwrap().config;
    assert_eq!(names(&demo), ["free", "team", "enterprise", "unlimited"]);
    assert_eq!(demo.plans.default.0, "unlimited");

    let free = dev(&[("AUTHRAI_DEV__PLAN", "free")]);
    assert_eq!(free.plans.offered, demo.plans.offered);
    assert_eq!(
        (free.plans.default.0.as_str(), free.dev.plan.unwrap().0.as_str()),
        ("free", "free")
    );
}

#[test]
fn plans_are_tables_in_the_file_and_inline_in_the_environment() {
    let file = "[[plans.offered]]\nname = 'free'\nprice = '0, for now'\nrequests_per_second = 5\n\
                [[plans.offered]]\nname = 'unlimited'\nprice = 'x'\nagents = 1_000\nrequests_per_second = 9";
    let inline = "[{ name = 'free', price = '0, for now', requests_per_second = 5 }, \
                  { name = 'unlimited', price = 'x', agents = 1000, requests_per_second = 9 }]";
    let from_file = resolve(file, &[]).unwrap().config.plans.offered;
    let from_env = resolve("", &[("AUTHRAI_PLANS__OFFERED", inline)]).unwrap().config.plans.offered;
    assert_eq!(from_file, from_env);
    assert_eq!(from_file.0[1].limits.agents, Some(1000));
}

#[test]
fn the_plans_in_other_keys_must_exist() {
    for (file, env, expected) in [
        (
            "[plans]\ndefault = \"gold\"",
            &[][..],
            "FILE:2: `plans.default` is \"gold\", but it must be the name of a plan in \
             `plans.offered`",
        ),
        (
            "",
            &[(
                "AUTHRAI_PLANS__OFFERED",
                "[{ name = 'gold', price = 'x', requests_per_second = 1 }]",
            )],
            "default: `plans.default` is \"unlimited\", but it must be the name of a plan in \
             `plans.offered`",
        ),
        (
            "",
            &[("AUTHRAI_DEV__PLAN", "free")],
            "environment variable AUTHRAI_DEV__PLAN: `dev.plan` is for `authrai dev` only; remove \
             it",
        ),
    ] {
        assert_eq!(complaint(file, env), expected);
    }
    let dev = sources(Profile::Dev, None, &[("AUTHRAI_DEV__PLAN", "gold")]);
    assert_eq!(
        dev.resolve().unwrap_err().to_string(),
        "environment variable AUTHRAI_DEV__PLAN: `dev.plan` is \"gold\", but it must be the name of \
         a plan in `plans.offered`"
    );
}

#[test]
fn no_output_contains_a_secret() {
    let env = [("AUTHRAI_DEV__API_KEY", "rai_pk_live_hush")];
    let resolved = sources(Profile::Dev, None, &env).resolve().unwrap();
    let toml = as_toml(&resolved);
    assert!(toml.contains("api_key = \"(hidden)\""), "{toml}");
    for text in [toml, as_json(&resolved), format!("{:?}", resolved.config)] {
        assert!(!text.contains("hush"), "{text}");
    }
    let wrong = resolve("[dev]\napi_key = 77", &[]).unwrap_err().to_string();
    assert!(!wrong.contains("77"), "{wrong}");
}

#[test]
fn the_output_of_show_is_a_valid_configuration() {
    let shown = as_toml(&resolve("[log]\nformat = \"json\"", &[]).unwrap());
    let again = resolve(&shown, &[]).unwrap();
    assert_eq!(again.config.log.format, LogFormat::Json);
    let values = |text: &str| text.parse::<toml::Table>().unwrap();
    assert_eq!(values(&shown), values(&as_toml(&again)));
}

#[test]
fn the_reference_in_docs_is_current() {
    assert_eq!(
        include_str!("../../../../docs/configuration.md"),
        reference(),
        "run: authrai config reference > docs/configuration.md"
    );
}

/// Tokens hold the issuer, and verifiers compare it. Release 0.2.0 computed these.
#[test]
fn the_normal_form_of_an_issuer_never_changes() {
    for (text, expected) in [
        ("HTTPS://Auth.Example:443/a/../T%7e/", "https://auth.example/T%7e"),
        ("https://a.example/é {x}`|[]'", "https://a.example/%C3%A9%20%7Bx%7D%60|[]'"),
        ("https://Bücher.example:8443", "https://xn--bcher-kva.example:8443"),
        ("http://[0:0::1]:80", "http://[::1]"),
        ("https://a.example/x^y", "https://a.example/x^y"),
        ("https://a.example/x%5Ey", "https://a.example/x%5Ey"),
    ] {
        let config = resolve("", &[("AUTHRAI_TOKENS__ISSUER", text)]).unwrap().config;
        assert_eq!(config.tokens.issuer.0, expected);
    }
}
