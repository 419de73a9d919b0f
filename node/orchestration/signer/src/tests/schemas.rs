//! Every request for a signature against the schemas of the remote-signing API itself, which are not in this
//! repository. Without them this test fails; `scripts/test` leaves it out then, and says so.
//!
//! The check is stricter than the schemas, which call few fields required: a request has the fields that they
//! name, and no other.

use serde_json::Value;
use yaml_rust2::{Yaml, YamlLoader};

use super::signing::{chain_with_gloas, messages_through_gloas};
use crate::web3signer::body::body;

/// Names a clone of github.com/ethereum/remote-signing-api, v1.4.0 or later.
const VARIABLE: &str = "CAPSTAN_SIGNING_API";

struct Schemas(Yaml);

impl Schemas {
    /// A schema with everything that it refers to or is made of.
    fn parts<'a>(&'a self, schema: &'a Yaml) -> Vec<&'a Yaml> {
        if let Some(target) = schema["$ref"].as_str() {
            return self.parts(&self.0[target.strip_prefix("#/components/schemas/").unwrap()]);
        }
        let all = schema["allOf"].as_vec().into_iter().flatten();
        all.flat_map(|part| self.parts(part)).chain([schema]).collect()
    }

    fn fits(&self, schema: &Yaml, value: &Value) -> bool {
        let parts = self.parts(schema);
        let fields = parts.iter().filter_map(|part| part["properties"].as_hash()).flatten();
        let fields: Vec<_> = fields.map(|(name, schema)| (name.as_str().unwrap(), schema)).collect();
        let is_named = |name: &String| fields.iter().any(|(known, _)| known == name);
        let has_no_other = fields.is_empty() || value.as_object().is_some_and(|all| all.keys().all(is_named));
        has_no_other
            && fields
                .iter()
                .all(|(name, schema)| value.get(name).is_some_and(|field| self.fits(schema, field)))
            && (parts.iter().flat_map(|part| part.as_hash().unwrap()))
                .all(|(keyword, rule)| self.keeps(keyword.as_str().unwrap(), rule, value))
    }

    fn keeps(&self, keyword: &str, rule: &Yaml, value: &Value) -> bool {
        let (mut listed, text) = (rule.as_vec().into_iter().flatten(), value.as_str());
        match (keyword, rule.as_str()) {
            ("allOf" | "properties" | "discriminator" | "description" | "example", _) => true,
            ("required", _) => listed.all(|name| value.get(name.as_str().unwrap()).is_some()),
            ("enum", _) => listed.any(|one| one.as_str() == text),
            ("oneOf", _) => listed.filter(|one| self.fits(one, value)).count() == 1,
            ("type", Some("object")) => value.is_object(),
            ("type", Some("string")) => value.is_string(),
            ("type", Some("boolean")) => value.is_boolean(),
            ("format", Some("uint64")) => text.is_some_and(|text| text.parse::<u64>().is_ok()),
            ("pattern", Some("^0x[a-fA-F0-9]{8}$")) => text
                .and_then(|text| hex::decode(text.strip_prefix("0x")?).ok())
                .is_some_and(|bytes| bytes.len() == 4),
            _ => panic!("this test does not know the rule {keyword}: {rule:?}"),
        }
    }

    /// Whether exactly one kind of request has this form.
    fn know(&self, body: &Value) -> bool {
        let all = self.0.as_hash().unwrap();
        let kinds = all.iter().filter(|(name, _)| name.as_str().unwrap().contains("Signing"));
        kinds.filter(|(_, schema)| self.fits(schema, body)).count() == 1
    }
}

#[test]
fn every_request_fits_the_published_schemas() {
    let clone = std::env::var_os(VARIABLE)
        .unwrap_or_else(|| panic!("no schemas: set {VARIABLE} to a clone of ethereum/remote-signing-api"));
    let text = std::fs::read_to_string(std::path::Path::new(&clone).join("signing/schemas.yaml")).unwrap();
    let schemas = Schemas(YamlLoader::load_from_str(&text).unwrap()[0]["components"]["schemas"].clone());
    let chain = chain_with_gloas();
    let bodies: Vec<_> = messages_through_gloas().map(|message| body(&message, &chain).unwrap()).collect();
    let unknown: Vec<_> = bodies.iter().filter(|body| !schemas.know(body)).map(Value::to_string).collect();
    assert!(unknown.is_empty(), "{} of {} do not fit:\n{}", unknown.len(), bodies.len(), unknown.join("\n"));
    for body in &bodies {
        for (right, wrong) in
            [("\"slot\":", "\"slots\":"), ("GLOAS", "gloas"), ("\"672\"", "672"), ("Root", "_root")]
        {
            let spoiled: Value = serde_json::from_str(&body.to_string().replace(right, wrong)).unwrap();
            assert!(spoiled == *body || !schemas.know(&spoiled), "the check lets {spoiled} pass");
        }
    }
}
