//! Renders the effective configuration, with each value's source, and the configuration reference.
//! Neither contains secrets.

use std::fmt::Write as _;

use super::{
    key::{Key, KeyDefault},
    layers::Resolved,
    schema::KEYS,
};

const HIDDEN: &str = "(hidden)";

/// Renders the configuration as TOML, with each value's source in a comment.
pub fn as_toml(resolved: &Resolved) -> String {
    let mut out = String::new();
    let mut current_section = "";

    for (key, text, origin) in &resolved.origins {
        let (section, name) = key.name.split_once('.').unwrap_or(("", key.name));
        if section != current_section {
            let _ = write!(out, "\n[{section}]\n");
            current_section = section;
        }

        let line = match text.as_str() {
            "" => format!("# {name} is not set"),
            text => format!("{name} = {}", to_toml_literal(key, text)),
        };
        let _ = writeln!(out, "{line:<48} # {origin}");
    }
    out
}

/// Returns the configuration as JSON: `{"key": {"value": …, "from": "…"}}`.
pub fn as_json(resolved: &Resolved) -> String {
    let mut object = serde_json::Map::new();
    for (key, text, origin) in &resolved.origins {
        let value = match text.parse::<u64>() {
            _ if text.is_empty() => serde_json::Value::Null,
            _ if key.secret => HIDDEN.into(),
            Ok(number) if !key.quoted => number.into(),
            _ => text.as_str().into(),
        };
        let entry = serde_json::json!({"value": value, "from": origin.to_string()});
        object.insert(key.name.to_owned(), entry);
    }

    format!("{:#}\n", serde_json::Value::Object(object))
}

/// Renders the configuration reference as Markdown.
pub fn reference() -> String {
    let mut out = String::from(REFERENCE_HEAD);
    for key in KEYS {
        let _ = write!(out, "\n### `{}`\n\n", key.name);
        for line in key.doc {
            out.push_str(line.trim_start());
            out.push('\n');
        }

        let initial = match key.initial {
            KeyDefault::Text("") => "not set".to_owned(),
            KeyDefault::Text(text) => format!("`{}`", to_toml_literal(key, text)),
            KeyDefault::From(how) => format!("from {how}"),
        };
        let _ = write!(
            out,
            "\n- Value: {}\n- Default: {initial}\n- Environment: `{}`\n",
            key.expectation(),
            key.env_name()
        );
    }
    out
}

const REFERENCE_HEAD: &str = "\
<!-- Written by `authrai config reference`; a test compares. -->
# Configuration

A flag takes precedence over the environment, the environment over the TOML file given with
`--config`, and the file over the default. The environment variable for the key `section.key` is
`AUTHRAI_SECTION__KEY`, and `AUTHRAI__KEY` for a key without a section; variables without `__` are not
configuration. `--set KEY=VALUE` sets any key on the command line. An unknown key is an error in every
source. Relative paths start at the working directory.

`authrai config show --config FILE` prints the resulting configuration with the origin of each value.
`authrai dev` reads no configuration file, and these defaults differ: `data_dir` is `.authrai` in the
working directory, `metrics.listen` is the value of `listen`, `webhooks.private_hosts` and
`oauth.private_hosts` are `*`, `oauth.any_client_document` is `true`, `oauth.root_organization` is `first`,
and `server.drain_ms` is 300.

```toml
listen = \"0.0.0.0:8080\"
public_url = \"https://auth.example.com\"
data_dir = \"/var/lib/authrai\"

[secrets]
key_file = \"/etc/authrai/secrets.key\"

[log]
format = \"json\"
```

## Keys
";

fn to_toml_literal(key: &Key, text: &str) -> String {
    if key.secret {
        toml::Value::from(HIDDEN).to_string()
    } else if key.quoted {
        toml::Value::from(text).to_string()
    } else {
        text.to_owned()
    }
}
