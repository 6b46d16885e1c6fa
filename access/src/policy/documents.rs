//! Parsing and validation of policy documents.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use cedar_policy::ffi::DetailedError;
use cedar_policy::{Policy, PolicyId, PolicySet, Schema, ValidationMode, Validator};

use super::SCHEMA;
use super::error::{Finding, PolicyError, position};
use super::impossible;
use super::sets::{self, MAX_SETS};
use crate::audit::Digest;
use crate::token::sha256;

pub(crate) const MAX_DOCUMENTS: usize = 500;
/// Largest size of all documents in a set with their ids, in bytes.
pub const MAX_BYTES: usize = 512 * 1024;
pub(crate) const MAX_POLICIES: usize = 1_000;
/// Deepest nesting of a policy's expression, in which each operator of a chain such as `a || b || c` counts. Cedar
/// recurses over the expression, on the stack of the thread that requests a decision.
pub const MAX_DEPTH: usize = 64;
/// Stack size of the thread that parses policies; pages are only mapped when used. In debug builds, Cedar needs 60 KiB
/// for a pair of parentheses.
pub(super) const STACK_BYTES: usize = 32 * 1024 * 1024;

static VALIDATOR: LazyLock<Result<Validator, String>> = LazyLock::new(|| {
    let (schema, _) = Schema::from_cedarschema_str(SCHEMA).map_err(|error| error.to_string())?;
    Ok(Validator::new(schema))
});

#[derive(Debug, Default)]
pub(super) struct Documents {
    /// The id of each policy is its position: `document:line:column`.
    pub(super) policies: Vec<Policy>,
    pub(super) warnings: Vec<Finding>,
    /// Values that cannot occur, with the warnings about them.
    pub(super) impossible: Vec<(String, Finding)>,
    /// Full names of the repository sets in the policies, each with the error for the case that it does not exist.
    pub(super) sets: BTreeMap<String, Finding>,
}

impl Documents {
    pub(super) fn read(texts: &BTreeMap<String, String>) -> Result<Self, PolicyError> {
        if texts.len() > MAX_DOCUMENTS {
            return Err(PolicyError::TooManyDocuments(texts.len()));
        }
        let bytes = texts.iter().map(|(id, text)| id.len() + text.len()).sum();
        if bytes > MAX_BYTES {
            return Err(PolicyError::TooLarge(bytes));
        }
        let validator = VALIDATOR.as_ref().map_err(PolicyError::internal)?;
        let mut documents = Self::default();
        for (id, text) in texts {
            documents.add(id, text, validator)?;
        }
        if documents.policies.len() > MAX_POLICIES {
            return Err(PolicyError::TooManyPolicies(documents.policies.len()));
        }
        Ok(documents)
    }

    fn add(&mut self, id: &str, text: &str, validator: &Validator) -> Result<(), PolicyError> {
        let finding = |report| Finding::new(id, text, report);
        let parsed = PolicySet::from_str_with_depth_limit(text, MAX_DEPTH).map_err(|errors| {
            invalid(errors.iter().map(|error| finding(DetailedError::from(error))).collect())
        })?;
        if let Some(template) = parsed.templates().next() {
            let at = text.find(&template.to_cedar()).unwrap_or_default();
            let message =
                "templates are not supported; write the role, group or user in place of the slot";
            return Err(invalid(vec![Finding::at(id, text, at, message.to_owned())]));
        }
        let result = validator.validate(&parsed, ValidationMode::Strict);
        if !result.validation_passed() {
            let errors = result.validation_errors();
            return Err(invalid(errors.map(|error| finding(DetailedError::from(error))).collect()));
        }
        let warnings = result.validation_warnings();
        self.warnings.extend(warnings.map(|warning| finding(DetailedError::from(warning))));

        let mut end = 0;
        for policy in parsed.policies() {
            let start = skip_comments(text, end);
            end = start + policy.to_cedar().map_or(0, |text| text.len());
            let source = text.get(start..end).unwrap_or_default();
            for impossible in impossible::of(policy) {
                let at = source.find(&format!("\"{}\"", impossible.value)).unwrap_or(0);
                let finding = Finding::at(id, text, start + at, impossible.message);
                self.warnings.push(finding.clone());
                self.impossible.push((impossible.value, finding));
            }
            let refused = |message: String| invalid(vec![Finding::at(id, text, start, message)]);
            for name in sets::named_by(policy).map_err(refused)? {
                let at = source.find(&format!("\"{name}\"")).unwrap_or(0);
                let message = format!("no set `{}`", name.escape_debug());
                self.sets.entry(name).or_insert_with(|| Finding::at(id, text, start + at, message));
            }
            if self.sets.len() > MAX_SETS {
                return Err(refused(format!("policies can name at most {MAX_SETS} sets")));
            }
            let (line, column) = position(text, start);
            self.policies.push(policy.new_id(PolicyId::new(format!("{id}:{line}:{column}"))));
        }
        Ok(())
    }
}

pub(super) fn invalid(mut findings: Vec<Finding>) -> PolicyError {
    findings.sort();
    let others = findings.len().saturating_sub(1);
    match findings.into_iter().next() {
        Some(first) => PolicyError::Invalid { first, others },
        None => PolicyError::Internal("a document was refused without a reason".to_owned()),
    }
}

/// Returns the start of the next policy, after white space and comments.
fn skip_comments(text: &str, mut at: usize) -> usize {
    loop {
        let rest = text.get(at..).unwrap_or_default();
        let code = rest.trim_start();
        at += rest.len() - code.len();
        if !code.starts_with("//") {
            return at;
        }
        at += code.find(['\n', '\r']).unwrap_or(code.len());
    }
}

/// Returns the SHA-256 of all ids and texts, in hexadecimal digits.
pub(super) fn fingerprint(texts: &BTreeMap<String, String>) -> String {
    let mut bytes = Vec::new();
    for part in texts.iter().flat_map(|(id, text)| [id, text]) {
        // Prefixing each part with its length distinguishes "a" + "bc" from "ab" + "c".
        bytes.extend_from_slice(&(part.len() as u64).to_le_bytes());
        bytes.extend_from_slice(part.as_bytes());
    }
    Digest(sha256(&bytes)).to_string()
}
