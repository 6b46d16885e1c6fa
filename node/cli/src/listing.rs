//! Chooses the form in which the results of a search are printed.

use std::io::{self, IsTerminal};

use aeterna_node_cli_print::listing::Listing;
use aeterna_node_cli_print::paths::LocalPaths;
use aeterna_node_cli_print::printer::{Form, Lines};

use super::grep_args::GrepArgs;
use super::search_args::SearchArgs;
use super::terminal::use_colors;

pub(crate) fn listing_for(
    args: &SearchArgs,
    words: Option<String>,
    limit: Option<u64>,
    paths: LocalPaths,
) -> Listing {
    let form = match (args.files_with_matches, args.count, io::stdout().is_terminal()) {
        _ if args.vimgrep => Form::Vimgrep,
        (true, _, _) => Form::Paths,
        (_, true, _) => Form::Counts,
        (_, _, true) => Form::Grouped,
        (_, _, false) => Form::Plain,
    };
    let colors = use_colors(args.color);
    let query = args.query.join(" ");
    Listing::new(form, lines(args, form), colors, query, words, limit, paths)
}

fn lines(args: &SearchArgs, form: Form) -> Lines {
    let GrepArgs { after_context, before_context, only_matching, max_count, null, .. } = args.grep;
    let count =
        |lines: Option<u64>| usize::try_from(lines.unwrap_or(args.context)).unwrap_or(usize::MAX);
    let is_uneven = after_context.is_some() || before_context.is_some();
    Lines {
        around: is_uneven.then(|| (count(before_context), count(after_context))),
        context: count(None),
        most: max_count,
        is_short: max_count.is_none() && form == Form::Grouped,
        only_matching,
        null,
    }
}
