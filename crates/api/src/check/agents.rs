//! The agents that tests can use: those defined in the configuration files, those that a test
//! describes inline, and an unnamed default agent.

use std::collections::BTreeMap;

use authrai_api_base::problem::{ApiResult, Problem};
use authrai_api_types::configuration::test_case::TestAgent;
use authrai_core::id::AgentId;
use authrai_node::actors::Sandbox;
use authrai_text::untrusted::quoted;
use serde_json::{Value, json};

use crate::routes::configuration::{matching::Index, offline::create_agent};

pub(super) struct Agents {
    defined: Index<AgentId>,
    /// Keyed by description, so that identical descriptions share an agent and its budgets.
    described: BTreeMap<String, AgentId>,
    unnamed: AgentId,
}

impl Agents {
    /// Adds the unnamed agent to `sandbox`. `defined` are the agents in the files.
    pub(super) fn new(sandbox: &mut Sandbox, defined: Index<AgentId>) -> ApiResult<Self> {
        let unnamed = create_agent(sandbox, json!({"name": "(unnamed)", "owner": "(none)"}), None)?;
        Ok(Self { defined, described: BTreeMap::new(), unnamed })
    }

    /// Returns the default agent, for tests that do not specify one.
    pub(super) const fn unnamed(&self) -> AgentId {
        self.unnamed
    }

    /// Looks up or creates the agent in a test's `field`.
    pub(super) fn resolve(
        &mut self,
        sandbox: &mut Sandbox,
        field: &str,
        agent: &TestAgent,
    ) -> ApiResult<AgentId> {
        let resolved = match agent {
            TestAgent::Named(name) => self.find(name),
            TestAgent::Described(description) => self.describe(sandbox, description),
        };
        resolved.map_err(|message| Problem::invalid_field(field, message))
    }

    fn find(&self, name: &str) -> Result<AgentId, String> {
        let advice = "(if the files do not define it, describe it: {name: NAME, owner: OWNER})";
        match self.defined.resolve(name) {
            Ok(id) if self.defined.contains(id) => Ok(id),
            Ok(_) => Err(format!("{} is not the ID of an agent {advice}", quoted(name))),
            Err(why) => Err(format!("{why} {advice}")),
        }
    }

    fn describe(&mut self, sandbox: &mut Sandbox, description: &Value) -> Result<AgentId, String> {
        let name = description["name"].as_str().unwrap_or_default();
        if self.defined.find(name).is_some_and(|id| self.defined.contains(id)) {
            return Err(format!(
                "describes {}, which the files define; just name it",
                quoted(name)
            ));
        }

        let key = description.to_string();
        if let Some(id) = self.described.get(&key) {
            return Ok(*id);
        }

        let id = create_agent(sandbox, description.clone(), None)
            .map_err(|problem| format!("is not valid: {}", problem.detail))?;
        self.described.insert(key, id);
        Ok(id)
    }
}
