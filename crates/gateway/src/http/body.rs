//! Parses and validates request bodies for each supported media type.

use authrai_json::verbatim::compact;
use axum::http::{HeaderMap, header};
use serde_json::{Value, json, value::RawValue};

use super::{
    fields::{self, ArrayStyle},
    pairs::{self, root_of},
};
use crate::{
    arguments::{as_text, parse_json},
    media_type::{JSON, MediaType, unsupported},
    rejection::{Rejection, quote},
    schema::Schema,
};

/// The media types and schema that an operation accepts.
pub struct BodyShape {
    /// The accepted media types, of which there is at least one. A request without a `Content-Type`
    /// is assumed to use the first.
    types: Vec<DeclaredType>,
    /// `None` for `body: any`.
    pub schema: Option<Schema>,
}

struct DeclaredType {
    /// As written in the tools file.
    text: String,
    parsed: MediaType,
    format: Format,
}

/// How a body is parsed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Format {
    Json,
    /// One JSON value per line, which rules see as an array.
    Lines,
    Form,
    /// Plain text, which rules see as a single string.
    Text,
}

/// A valid body.
#[derive(Default)]
pub struct Body {
    /// The body that is forwarded to the upstream.
    pub text: String,
    /// The `Content-Type` for the upstream. Empty if the body was omitted.
    pub content_type: String,
    /// The media type as the operation declares it.
    pub declared_type: String,
    /// The body as JSON, which rules are evaluated against.
    pub json: String,
    /// The names of the top-level members or form fields.
    pub names: Vec<String>,
    /// Whether the caller's token was found in a form field and removed.
    pub had_token: bool,
}

impl Format {
    /// Returns `None` for a media type that the gateway cannot forward.
    pub fn of(media_type: &MediaType) -> Option<Self> {
        let (kind, subtype) = media_type.essence.split_once('/')?;
        match subtype.rsplit('+').next()? {
            _ if media_type.essence.contains(['*', ',', ' ']) || kind == "multipart" => None,
            "json" => Some(Self::Json),
            "x-ndjson" | "ndjson" => Some(Self::Lines),
            "x-www-form-urlencoded" => Some(Self::Form),
            _ => (kind == "text").then_some(Self::Text),
        }
    }
}

impl DeclaredType {
    fn new(text: String) -> Result<Self, String> {
        if text.bytes().all(|c| matches!(c, b' '..=b'~'))
            && let Some(parsed) = MediaType::parse(&text)
            && let Some(format) = Format::of(&parsed)
        {
            return Ok(Self { text, parsed, format });
        }
        Err(format!(
            "its content_type {} must be JSON, NDJSON, a form or text, in UTF-8",
            quote(&text)
        ))
    }
}

impl BodyShape {
    /// Compiles an operation's `body` and `content_type`. The error message is worded to follow the
    /// operation's name.
    pub fn new(body: Value, mut types: Vec<String>, is_open: bool) -> Result<Self, String> {
        if types.is_empty() {
            types.push(JSON.to_owned());
        }

        let schema = match body {
            Value::Object(_) => Some(Schema::with_openness(body, is_open)?),
            _ if body == "any" => None,
            _ => return Err("its body must be a JSON Schema, or `any`".to_owned()),
        };

        let types = types.into_iter().map(DeclaredType::new).collect::<Result<_, _>>()?;
        let shape = Self { types, schema };
        if shape.has(Format::Form) && shape.schema.is_none() {
            return Err("a form's names must be declared, since servers read others differently. \
                        Replace `any` with a schema, such as {properties: {amount: {type: integer}}}"
                .to_owned());
        }
        if shape.has(Format::Text)
            && shape.types.iter().any(|declared| declared.format != Format::Text)
        {
            return Err(
                "its content_type mixes text with another format. An upstream could parse \
                        the text, which rules see only as a string"
                    .to_owned(),
            );
        }

        Ok(shape)
    }

    fn has(&self, format: Format) -> bool {
        self.types.iter().any(|declared| declared.format == format)
    }

    /// Returns the schema if the operation accepts a form.
    pub fn form(&self) -> Option<&Schema> {
        if self.has(Format::Form) { self.schema.as_ref() } else { None }
    }

    /// Returns whether several media types are accepted. If so, rules see which one was sent.
    pub fn has_several_types(&self) -> bool {
        self.types.len() > 1
    }

    /// Validates the body of a request that was made with `token`. Returns `None` if it has none.
    pub fn read(
        &self,
        headers: &HeaderMap,
        bytes: &[u8],
        styles: &[ArrayStyle],
        token: &str,
    ) -> Result<Option<Body>, Rejection> {
        let sent = MediaType::of(headers)?;
        let declared = match self.types.iter().find(|declared| declared.format == Format::Form) {
            // An empty body counts as a form with no pairs.
            Some(form) if bytes.is_empty() => form,
            None if bytes.is_empty() && !self.has(Format::Text) => return self.absent(),
            Some(_) | None => self.declared_type(sent.as_ref(), headers)?,
        };

        let text = as_text(bytes)?;
        let mut body = match (declared.format, &self.schema) {
            (Format::Form, Some(schema)) => read_form(schema, styles, text, token)?,
            (Format::Json | Format::Form, _) => self.read_json(text, str::to_owned)?,
            (Format::Lines, _) => self.read_lines(text)?,
            (Format::Text, _) => self.read_json(&json!(text).to_string(), |_| text.to_owned())?,
        };

        body.declared_type.clone_from(&declared.text);
        body.content_type.clone_from(&declared.text);
        if sent.is_some_and(|sent| sent.has_charset) && !declared.parsed.has_charset {
            body.content_type += "; charset=utf-8";
        }
        Ok(Some(body))
    }

    /// Returns whether all its media types are JSON.
    pub fn is_json(&self) -> bool {
        self.types.iter().all(|declared| declared.format == Format::Json)
    }

    /// Validates an omitted JSON body. Rules see an empty object, so that its defaults apply.
    pub fn read_omitted(&self) -> Result<Body, Rejection> {
        self.read_json("{}", |_| String::new())
    }

    fn absent(&self) -> Result<Option<Body>, Rejection> {
        match self.schema {
            Some(_) => Err(Rejection::invalid_arguments("The operation needs a body.")),
            None => Ok(None),
        }
    }

    fn declared_type(
        &self,
        sent: Option<&MediaType>,
        headers: &HeaderMap,
    ) -> Result<&DeclaredType, Rejection> {
        for declared in &self.types {
            if sent.is_none_or(|sent| sent.is(&declared.parsed)) {
                return Ok(declared);
            }
        }

        let stated = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
        let stated = quote(stated.unwrap_or_default());
        let fix = match sent.and_then(Format::of) {
            Some(_) => format!(
                "Correct the request's Content-Type, or give the operation \
                 `content_type: {stated}`"
            ),
            None => "The gateway cannot forward multipart or binary bodies".to_owned(),
        };

        let declared: Vec<_> = self.types.iter().map(|declared| declared.text.as_str()).collect();
        Err(unsupported(format!(
            "The body must be {}, not {stated}. {fix}.",
            declared.join(" or ")
        )))
    }

    /// Validates a body that rules see as `json`. `forwarded` turns its compact form into the
    /// text for the upstream.
    fn read_json(
        &self,
        json: &str,
        forwarded: impl FnOnce(&str) -> String,
    ) -> Result<Body, Rejection> {
        let value = parse_json(json)?;
        if let Some(schema) = &self.schema {
            schema.check("body", &value)?;
        }

        let names = value.as_object().into_iter().flat_map(|members| members.keys().cloned());
        let json = compact(json);
        Ok(Body { text: forwarded(&json), json, names: names.collect(), ..Body::default() })
    }

    fn read_lines(&self, text: &str) -> Result<Body, Rejection> {
        let mut lines = String::with_capacity(text.len());
        for (index, line) in text.lines().enumerate() {
            let value: &RawValue = serde_json::from_str(line).map_err(|_| {
                Rejection::bad_request(format!(
                    "Line {} of the body is not one JSON value.",
                    index + 1
                ))
            })?;
            lines += &compact(value.get());
            lines.push('\n');
        }
        if !text.ends_with('\n') {
            lines.pop();
        }

        let array = format!("[{}]", lines.trim_end().replace('\n', ","));
        self.read_json(&array, |_| lines)
    }
}

fn read_form(
    schema: &Schema,
    styles: &[ArrayStyle],
    text: &str,
    token: &str,
) -> Result<Body, Rejection> {
    let mut pairs = pairs::parse("form", text).map_err(Rejection::bad_request)?;

    // Some clients, such as Slack's, repeat their key in the form.
    let count = pairs.len();
    pairs.retain(|pair| {
        pair.value.as_deref() != Some(token) || schema.place().lists(root_of(&pair.name))
    });

    Ok(Body {
        json: fields::to_json("body", schema, styles, &pairs)?,
        text: pairs::serialize(&pairs),
        had_token: pairs.len() < count,
        names: pairs.into_iter().map(|pair| pair.name).collect(),
        ..Body::default()
    })
}
