//! Raises alerts on qualifiers that apply to only one side of an `OR`.
//!
//! A space binds tighter than `OR`, as in the grammars of GitHub and Zoekt: `repo:a/b x OR y` finds `y` everywhere.
//! Sourcegraph applies the qualifiers of such a query to all of it, which is also what many users expect.

use crate::editing::outline::{Item, Outline, Role, written};
use crate::error::{Alert, AlertCode};
use crate::interpreter::interpret::Interpreter;
use crate::syntax::lex::Token;

/// Raises an alert if qualifiers on one side of an `OR` were probably meant for both sides.
pub(crate) fn ungrouped(tokens: &[Token], interpreter: &mut Interpreter<'_>) {
    let Outline { options, alternatives } = Outline::new(tokens);
    if alternatives.len() < 2 || alternatives.iter().any(Vec::is_empty) {
        return;
    }
    if !of_one_qualifier(&alternatives, interpreter) {
        shared_filters(options, alternatives, interpreter);
    }
}

/// Alerts on queries such as `lang:rust OR lang:go text`, which choose between values of one qualifier.
fn of_one_qualifier(alternatives: &[Vec<Item>], interpreter: &mut Interpreter<'_>) -> bool {
    let same = |pair: &[Vec<Item>]| {
        let before = pair[0].last();
        let after = pair[1].first();
        before.zip(after).is_some_and(|(before, after)| {
            before.qualifier == after.qualifier && matches!(before.role, Role::Filter | Role::Path)
        })
    };
    let (Some(first), Some(last)) = (alternatives.first(), alternatives.last()) else {
        return false;
    };
    let between = &alternatives[1..alternatives.len() - 1];
    let has_text = |items: &Vec<Item>| items.iter().any(|item| item.role == Role::Text);
    let is_alone = |items: &Vec<Item>| items.len() == 1;
    let uneven = alternatives.iter().any(is_alone) || has_text(first) != has_text(last);
    let (Some(from), Some(to)) = (first.last(), last.first()) else { return false };
    if !alternatives.windows(2).all(same)
        || !between.iter().all(is_alone)
        || !uneven
        || alternatives.iter().all(is_alone)
        || from.qualifier.is_none()
    {
        return false;
    }
    let position = from.position.start..to.position.end;
    let choice = format!("({})", &interpreter.input[position.clone()]);
    interpreter.alert_with(
        AlertCode::UngroupedOr,
        &position,
        format!(
            "`OR` splits the whole query, not only its neighbours; to choose between these, write \
             `{choice}`"
        ),
        Some(&choice),
    );
    true
}

/// Alerts on queries such as `repo:a/b x OR y`, in which the qualifiers of one alternative may be meant for all.
fn shared_filters(
    options: Vec<Item>,
    mut alternatives: Vec<Vec<Item>>,
    interpreter: &mut Interpreter<'_>,
) {
    for items in &mut alternatives {
        let has_text = items.iter().any(|item| item.role == Role::Text);
        let searched = if has_text { Role::Filter } else { Role::Text };
        items
            .iter_mut()
            .filter(|item| item.role == Role::Path)
            .for_each(|item| item.role = searched);
    }
    let is_filter = |item: &&Item| item.role == Role::Filter;
    let filtered: Vec<usize> = (0..alternatives.len())
        .filter(|at| alternatives[*at].iter().any(|item| item.role == Role::Filter))
        .collect();
    let last = alternatives.len() - 1;
    let is_shared = match filtered.as_slice() {
        [_] => true,
        // The query starts and ends with different qualifiers, as in `repo:a/b x OR y lang:go`.
        [0, end] if *end == last => {
            let leading = alternatives[0].iter().take_while(is_filter);
            let trailing = alternatives[last].iter().rev().take_while(is_filter);
            let leading: Vec<_> = leading.collect();
            let trailing: Vec<_> = trailing.collect();
            let all = [0, last].map(|at| alternatives[at].iter().filter(is_filter).count());
            all == [leading.len(), trailing.len()]
                && leading.iter().all(|a| trailing.iter().all(|b| a.qualifier != b.qualifier))
        }
        _ => false,
    };
    let all_have_text =
        alternatives.iter().all(|items| items.iter().any(|item| item.role == Role::Text));
    if !is_shared || !all_have_text {
        return;
    }
    let Some(one) = filtered.first() else { return };

    let input = interpreter.input;
    let of_one = written(input, alternatives[*one].iter().filter(is_filter));
    let its_text = written(input, alternatives[*one].iter().filter(|item| !is_filter(item)));
    let mut outside: Vec<&Item> =
        options.iter().chain(alternatives.iter().flatten().filter(is_filter)).collect();
    outside.sort_by_key(|item| item.position.start);
    let texts: Vec<String> = alternatives
        .iter()
        .map(|items| written(input, items.iter().filter(|item| !is_filter(item))))
        .collect();
    let rewrite = format!("{} ({})", written(input, outside), texts.join(" OR "));
    let position = alternatives[*one].iter().find(is_filter).map(|item| item.position.clone());
    interpreter.alert(Alert {
        code: AlertCode::UngroupedOr,
        message: format!(
            "`OR` splits the whole query, so `{of_one}` applies to `{its_text}` only; parentheses \
             make it apply to all"
        ),
        position: position.unwrap_or(0..input.len()),
        rewrite: Some(rewrite),
    });
}
