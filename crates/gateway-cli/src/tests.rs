//! What `pin` does to each kind of change, and the resource that the files define.

use std::{path::Path, rc::Rc};

use authrai_cli::remote::configuration::{Files, Source};
use authrai_gateway::{
    ToolSettings,
    config::Config,
    mcp::{Definition, Offer, Pins},
};
use serde_json::{Value, json};

use super::{resource::Upstream, schema_change::SchemaChange, update::Update};

const GATEWAY: &str = "
public_url: https://tools.example
authrai: {urls: [], organization: org_01j1qz4zk8e6m2v7x9c3b5n0ah, environment: live}
upstreams:
  api: {url: 'https://api.example', protocol: http}
  up: {url: 'https://up.example', default_scope: [up.read, up.write], resource_name: Files}
";

fn tool(name: &str, is_read_only: bool) -> Value {
    json!({"name": name, "inputSchema": {}, "annotations": {"readOnlyHint": is_read_only}})
}

fn offered(tools: Vec<Value>) -> Pins {
    let tools = tools.into_iter().map(Definition::from).collect();
    let (pins, warnings) = Pins::propose("up", Offer { tools, ..Offer::default() });
    assert_eq!(warnings, [""; 0]);
    pins
}

/// Returns the resource of an upstream in [`GATEWAY`] that has this tools file.
fn resource(name: &str, tools_file: &str) -> Value {
    let config = Config::parse(GATEWAY, Path::new("gateway.yaml")).unwrap();
    let tools_file = Source::new(config.tools_file(name), tools_file.to_owned());
    let gateway_file = Rc::new(Source::new(config.path.clone(), GATEWAY.to_owned()));

    let mut files = Files::default();
    Upstream::new(&config, name, tools_file).unwrap().add_to(&mut files, &gateway_file).unwrap();
    files.configuration["resources"][0].take()
}

#[test]
fn pinning_hides_what_could_widen_access_and_never_changes_a_scope() {
    let names = ["deleted", "described", "promoted", "removed", "same", "writes"];
    let mut old = offered(names.map(|name| tool(name, name != "promoted")).into());
    old.tools.remove("deleted");
    let edited = ToolSettings { summary: Some("Hi".into()), ..ToolSettings::new("admin".into()) };
    old.tools.insert("described".into(), edited.clone());

    let mut described = tool("described", true);
    described["description"] = json!("New words.");
    let mut tools = ["added", "deleted", "promoted", "same"].map(|name| tool(name, true)).to_vec();
    tools.extend([described, tool("writes", false)]);
    let update = Update::new("up", &old, offered(tools.clone()));

    let settings = update.pins.tools.iter();
    let found: Vec<_> =
        settings.map(|(name, tool)| (name.as_str(), tool.scope.as_str(), tool.hidden)).collect();
    let expected = [
        ("added", "up.write", true),
        ("deleted", "up.write", true),
        ("described", "admin", false),
        ("promoted", "up.write", false),
        ("removed", "up.read", true),
        ("same", "up.read", false),
        ("writes", "up.read", true),
    ];
    assert_eq!(found, expected);
    assert_eq!(update.pins.tools["described"], edited);
    assert_eq!(update.summary(), "1 new, 3 changed, 1 removed");
    assert!(Update::new("up", &update.pins, offered(tools)).is_empty());
}

#[test]
fn a_schema_change_hides_a_tool_only_if_its_signature_widens_or_an_open_part_changes() {
    let old = json!({"required": ["to"], "properties": {
        "to": {"type": "array", "items": {"type": "string"}},
        "mode": {"type": "string", "enum": ["draft", "send"], "default": "draft"},
        "via": {"anyOf": [{"type": "string", "maxLength": 9}, {"properties": {"title": {}}}]},
        "tags": {"type": "object", "additionalProperties": {"items": {"$ref": "#/$defs/tag"}}},
        "zone": {"type": "integer", "enum": (0..300).collect::<Vec<_>>()},
        "note": {"type": "string", "default": "x".repeat(5000)},
    }, "$defs": {"tag": {"type": "string"}, "name": {"type": "string"}}});
    for (patch, value, expected) in [
        ("/properties/to/items/type", json!("integer"), Some("from string to integer")),
        ("/properties/mode/default", json!("send"), Some("default")),
        ("/properties/mode/enum", json!(["draft", "send", "all"]), Some("more values")),
        ("/properties/bcc", json!({}), Some("new argument")),
        ("/properties", json!({"to": old["properties"]["to"]}), Some("lost the argument")),
        ("/additionalProperties", json!(true), Some("unlisted names")),
        ("/required", json!([]), Some("no longer required")),
        (
            "/properties/via/anyOf/1/properties",
            json!({"description": {}}),
            Some(r#""via" changed"#),
        ),
        ("/properties/via/anyOf/0/type", json!("array"), Some(r#""via" changed"#)),
        ("/properties/via/anyOf/0/maxLength", json!(99), Some(r#""via" changed"#)),
        ("/$defs/tag/type", json!("object"), Some(r#""tags.*" changed"#)),
        ("/properties/tags/patternProperties", json!({"^a": {}}), Some(r#""tags" changed"#)),
        ("/properties/zone/enum", (0..301).collect(), Some(r#""zone" changed"#)),
        ("/properties/note/default", json!("y".repeat(5000)), Some(r#""note" changed"#)),
        ("/$defs/tag/description", json!("A tag"), None),
        ("/$schema", json!("http://json-schema.org/draft-07/schema#"), None),
        ("/additionalProperties", json!(false), None),
        ("/properties/to/minItems", json!(1), None),
        (
            "/properties/to/items",
            json!({"anyOf": [{"$ref": "#/$defs/name"}, {"type": "null"}]}),
            None,
        ),
        ("/properties/via/anyOf/1/title", json!("Relay"), None),
        ("/required", json!(["mode", "to"]), None),
        ("/properties/mode/enum", json!(["draft"]), None),
        ("/properties/to/description", json!("Recipients"), None),
    ] {
        let mut new = old.clone();
        let (parent, key) = patch.rsplit_once('/').unwrap();
        new.pointer_mut(parent).unwrap()[key] = value;

        let change = SchemaChange::between(&old, &new).risk;
        assert_eq!(change.is_some(), expected.is_some(), "{patch}: {change:?}");
        assert!(change.unwrap_or_default().contains(expected.unwrap_or_default()), "{patch}");
    }
}

#[test]
fn a_changed_bound_is_reported_wherever_the_schema_keeps_it() {
    let old = json!({"properties": {"ids": {"items": {"type": "string", "pattern": "^a"}}}});
    let new = json!({
        "properties": {"ids": {"items": {"$ref": "#/$defs/id"}, "minItems": 1}},
        "$defs": {"id": {"type": ["string", "null"], "pattern": "^b"}},
    });

    let bounds = [r#"pattern of "ids[]": "^a" → "^b""#, r#"minItems of "ids": (not set) → 1"#];
    let expected = SchemaChange { risk: None, bounds: bounds.map(String::from).into() };
    assert_eq!(SchemaChange::between(&old, &new), expected);
}

#[test]
fn an_operation_declares_its_path_query_and_body() {
    let file = r##"
operations:
  refund:
    route: POST /orders/{order}
    scope: api.write
    query: [notify]
    body: {properties: {amount: {$ref: "#/$defs/cents"}}, $defs: {cents: {type: integer}}}
"##;

    let schema = &resource("api", file)["tools"][0]["input_schema"]["properties"];
    assert_eq!(schema["path"]["required"], json!(["order"]));
    assert_eq!(schema["query"]["properties"]["notify"]["type"], "string");
    assert_eq!(schema["body"]["properties"]["amount"]["type"], "integer");
}

#[test]
fn a_servers_resource_has_its_features_titles_and_default_scopes() {
    let mut definition = tool("put", false);
    definition["annotations"]["title"] = json!(format!("Put\n{}", "x".repeat(200)));
    let mut pins = offered(vec![definition]);
    pins.tools.insert("put".into(), ToolSettings::new("up.admin".into()));
    pins.resources = Some(ToolSettings::new("up.read".into()));

    let resource = resource("up", &pins.to_yaml());
    let title = resource["tools"][0]["title"].as_str().unwrap();
    assert_eq!((title.chars().count(), title.contains('\n')), (100, false));
    assert_eq!(resource["name"], "Files");
    assert_eq!(resource["tools"][1]["input_schema"]["required"], json!(["uri"]));
    assert_eq!(resource["default_scope"], json!(["up.read", "up.write"]));
    assert_eq!(resource["scopes"].as_array().unwrap().len(), 3);
}
