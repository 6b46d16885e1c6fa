//! Rewrites conditions so that no spelling of a resource's attributes, and no rename, escapes a restriction.
//!
//! A comparison *restricts* if a match takes access away, as in the `when` of a `forbid` or the `unless` of a `permit`.
//! Such a comparison reads the attribute from the record [`FOLDED`], and gets its literals in lower case. The others
//! *grant*, and stay exact.
//!
//! A renamed repository is decided once under each of its names, and the strictest outcome counts. The grants of a
//! `permit` read the record [`CURRENT`], so that they depend on the current name alone.

use std::borrow::Cow;

use cedar_policy::Effect;
use serde_json::{Value, json};

use super::folding::FOLDED;

/// The schema lacks this attribute, so written policies cannot read it.
pub(super) const CURRENT: &str = "current";

/// The attributes in [`FOLDED`]. Its `sets` also has the sets that do not exist.
const FOLDED_ATTRIBUTES: [&str; 7] =
    ["name", "owner", "description", "defaultBranch", "sets", "url", "requestedBy"];
const LOWER_CASE_ATTRIBUTES: [&str; 2] = ["topics", "host"];
/// The attributes in [`CURRENT`].
pub(super) const RENAMED_ATTRIBUTES: [&str; 3] = ["name", "owner", "sets"];
const COMPARISONS: [&str; 6] = ["==", "!=", "contains", "containsAny", "containsAll", "like"];

/// Converts each character alone, so that the pieces of a pattern change as the text that they match does.
#[inline]
pub(super) fn lowered(text: &str) -> Cow<'_, str> {
    if !text.is_ascii() {
        return Cow::Owned(text.chars().flat_map(char::to_lowercase).collect());
    }
    if text.bytes().any(|byte| byte.is_ascii_uppercase()) {
        return Cow::Owned(text.to_ascii_lowercase());
    }
    Cow::Borrowed(text)
}

/// Rewrites a condition in Cedar's JSON format. `denies` is whether it takes access away when it becomes true.
pub(super) fn rewritten(condition: &Value, effect: Effect, denies: bool) -> Value {
    let Some((operator, operands)) = operation(condition) else { return condition.clone() };
    if operator == "!" {
        return json!({"!": {"arg": rewritten(&operands["arg"], effect, !denies)}});
    }
    if matches!(operator, "&&" | "||") {
        let left = rewritten(&operands["left"], effect, denies);
        let right = rewritten(&operands["right"], effect, denies);
        return json!({operator: {"left": left, "right": right}});
    }
    let Some(folded) = folded_comparison(condition) else {
        return stricter(condition, &folded_throughout(condition), denies);
    };
    let restricts = denies != (operator == "!=");
    if restricts {
        return folded.into_restriction(condition, denies);
    }
    match effect {
        Effect::Permit => with_current_name(operator, operands),
        Effect::Forbid => condition.clone(),
    }
}

/// Joins two versions of a condition, so that access is taken away if either says so.
fn stricter(exact: &Value, folded: &Value, denies: bool) -> Value {
    if exact == folded {
        return exact.clone();
    }
    let operator = if denies { "||" } else { "&&" };
    json!({operator: {"left": exact, "right": folded}})
}

struct FoldedComparison {
    expression: Value,
    has_principal: bool,
}

impl FoldedComparison {
    fn into_restriction(self, exact: &Value, denies: bool) -> Value {
        // The principal's names are folded as whole words, which differs for a final sigma.
        if self.has_principal {
            return stricter(exact, &self.expression, denies);
        }
        self.expression
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    Literal,
    Principal,
    Resource,
}

/// Returns `None` unless the expression compares an attribute of the resource with another value that can be folded.
fn folded_comparison(expression: &Value) -> Option<FoldedComparison> {
    let (operator, operands) = operation(expression)?;
    if !COMPARISONS.contains(&operator) {
        return None;
    }
    let second = if operator == "like" { "pattern" } else { "right" };
    let (left, left_source) = folded_operand(&operands["left"])?;
    let (right, right_source) = folded_operand(&operands[second])?;
    let sources = [left_source, right_source];
    if !sources.contains(&Source::Resource) {
        return None;
    }
    // The name of a set is an id: `@Ann/a` and `@ann/a` are two sets.
    let is_of_sets = attribute_of(&operands["left"], "resource") == Some("sets");
    let right = if is_of_sets { operands[second].clone() } else { right };
    Some(FoldedComparison {
        expression: json!({operator: {"left": left, second: right}}),
        has_principal: sources.contains(&Source::Principal),
    })
}

fn folded_operand(operand: &Value) -> Option<(Value, Source)> {
    if let Some(attribute) = attribute_of(operand, "resource") {
        if LOWER_CASE_ATTRIBUTES.contains(&attribute) {
            return Some((operand.clone(), Source::Resource));
        }
        let folded = read("resource", FOLDED, attribute);
        return FOLDED_ATTRIBUTES.contains(&attribute).then_some((folded, Source::Resource));
    }
    if let Some(attribute @ ("name" | "groups")) = attribute_of(operand, "principal") {
        return Some((read("principal", FOLDED, attribute), Source::Principal));
    }
    Some((folded_literal(operand)?, Source::Literal))
}

/// Folds a string, a set of strings, or a pattern.
fn folded_literal(literal: &Value) -> Option<Value> {
    if let Some(pattern) = literal.as_array() {
        let element = |one: &Value| match one["Literal"].as_str() {
            Some(text) => json!({"Literal": lowered(text)}),
            None => one.clone(),
        };
        return Some(pattern.iter().map(element).collect());
    }
    if let Some(all) = literal["Set"].as_array() {
        let all: Vec<Value> = all.iter().map(folded_literal).collect::<Option<_>>()?;
        return Some(json!({"Set": all}));
    }
    let text = literal["Value"].as_str()?;
    Some(json!({"Value": lowered(text)}))
}

/// Folds all comparisons in an expression, where each may either restrict or permit.
fn folded_throughout(expression: &Value) -> Value {
    if let Some(folded) = folded_comparison(expression) {
        return folded.expression;
    }
    match expression {
        Value::Array(all) => all.iter().map(folded_throughout).collect(),
        Value::Object(node) => {
            let fields = node.iter().map(|(key, value)| (key.clone(), folded_throughout(value)));
            Value::Object(fields.collect())
        }
        other => other.clone(),
    }
}

fn with_current_name(operator: &str, operands: &Value) -> Value {
    let mut changed = operands.clone();
    for side in ["left", "right"] {
        if let Some(attribute) = attribute_of(&operands[side], "resource")
            && RENAMED_ATTRIBUTES.contains(&attribute)
        {
            changed[side] = read("resource", CURRENT, attribute);
        }
    }
    json!({operator: changed})
}

fn operation(expression: &Value) -> Option<(&str, &Value)> {
    let (operator, operands) = expression.as_object()?.iter().next()?;
    Some((operator.as_str(), operands))
}

fn attribute_of<'a>(expression: &'a Value, variable: &str) -> Option<&'a str> {
    let access = &expression["."];
    if access["left"]["Var"].as_str() != Some(variable) {
        return None;
    }
    access["attr"].as_str()
}

fn read(variable: &str, record: &str, attribute: &str) -> Value {
    let record = json!({".": {"left": {"Var": variable}, "attr": record}});
    json!({".": {"left": record, "attr": attribute}})
}
