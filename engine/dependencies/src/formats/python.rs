//! Requirements files, `pyproject.toml`, and the lock files of uv, Poetry and PDM.

use std::collections::HashSet;

use crate::listing::{Listing, Role};
use crate::tree::{self, Node};
use crate::{Unread, paths};

/// Requirements that are installed apart from the project's lock file.
const UNLOCKED: Role = Role::Final { direct: Some(true) };

fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.')
}

fn split_name(text: &str) -> (&str, &str) {
    text.split_at(text.find(|c| !is_name_char(c)).unwrap_or(text.len()))
}

/// The name and range of `name[extra] >=1 ; marker`, or of a URL or archive that has a name.
fn requirement(text: &str) -> Option<(&str, Option<&str>)> {
    let text = text.split(';').next()?.trim();
    let (name, rest) = split_name(text);
    let mut rest = rest.trim_start();
    if rest.starts_with('[') {
        rest = rest.split_once(']')?.1.trim_start();
    }
    let is_name = name.starts_with(|c: char| c.is_ascii_alphanumeric());
    if let Some((_, egg)) = text.split_once("#egg=").or(text.split_once("&egg=")) {
        return Some((split_name(egg).0, None));
    }
    if is_name && rest.starts_with('@') {
        return Some((name, None));
    }
    let file = paths::file_name(text.split('#').next()?);
    if let Some(wheel) = file.strip_suffix(".whl") {
        let mut fields = wheel.split('-');
        return Some((fields.next()?, fields.next()));
    }
    if let Some(archive) = file.strip_suffix(".tar.gz").or(file.strip_suffix(".zip")) {
        // A forge names an archive after its branch or tag.
        let is_of_forge =
            ["/archive/", "/get/", "//codeload."].iter().any(|part| text.contains(part));
        if is_of_forge {
            return None;
        }
        let (name, version) = archive.rsplit_once('-')?;
        return Some((name, Some(version)));
    }
    let range = rest.trim_matches(['(', ')', ' ']);
    let is_range = range.is_empty() || range.starts_with(['<', '>', '=', '!', '~']);
    (is_name && is_range).then_some((name, Some(range)))
}

/// Documents such as `system-requirements.txt` have the name of a requirements file.
fn is_prose(line: &str) -> bool {
    line.split_whitespace().nth(2).is_some() && !line.contains(['=', '<', '>', '@', '/', '[', ';'])
}

fn without_comment(line: &str) -> &str {
    let begins_word = |at: &usize| *at == 0 || line[..*at].ends_with([' ', '\t']);
    let comment = line.match_indices('#').map(|found| found.0).find(begins_word);
    line[..comment.unwrap_or(line.len())].trim()
}

pub(super) fn requirements(path: &str, text: &str, out: &mut Listing<'_>) -> Result<(), Unread> {
    out.file.is_root = true;
    out.file.members.push(String::new());
    let mut lines = text.lines().peekable();
    while let Some(first) = lines.next() {
        out.pace.take(1)?;
        let at = tree::offset(text, first);
        let mut line = without_comment(first).to_owned();
        while line.ends_with('\\') {
            line.pop();
            line.push(' ');
            line.push_str(without_comment(lines.next().unwrap_or_default()));
        }
        let editable = line.strip_prefix("--editable").or(line.strip_prefix("-e"));
        let code = editable.unwrap_or(&line).split(" --").next().unwrap_or_default().trim();
        if code.is_empty() || code.starts_with('-') {
            continue;
        }
        let mut notes = first.find(" #").map_or("", |at| &first[at..]).to_owned();
        while let Some(note) =
            lines.next_if(|line| line.starts_with(' ') && line.trim_start().starts_with('#'))
        {
            notes.push_str(note);
        }
        // pip-compile and uv note the origin of each pin. Other files may come from `pip freeze`.
        let direct =
            notes.contains("# via").then(|| notes.contains(" -r ") || notes.contains(" ("));
        let role = if path.ends_with(".in") { Role::Required } else { Role::Final { direct } };
        match requirement(code) {
            Some((name, range)) => _ = out.require(name, at, range, role),
            None if code.starts_with('.') || is_prose(code) || !out.concerns(code) => {}
            None => return Err(Unread::invalid_at("or unnamed requirement", text, at)),
        }
    }
    Ok(())
}

/// Reads a list of requirements, or a table of such lists.
fn lists(text: &str, node: &Node<'_>, role: Role, out: &mut Listing<'_>) -> Result<(), Unread> {
    if let Some(line) = node.text() {
        match requirement(line) {
            Some((name, range)) if node.key.is_empty() => {
                _ = out.require(name, node.at, range, role)
            }
            _ if node.key == "include-group"
                || !(out.concerns(line) || out.concerns(&node.key)) => {}
            _ => return Err(Unread::invalid_at("requirement", text, node.at)),
        }
    }
    node.children.iter().try_for_each(|child| lists(text, child, role, out))
}

pub(super) fn pyproject(text: &str, out: &mut Listing<'_>) -> Result<(), Unread> {
    let root = tree::toml(text, out.pace)?;
    for (path, role) in [
        ("project.dependencies", Role::Required),
        ("project.optional-dependencies", Role::Required),
        ("dependency-groups", Role::Required),
        ("build-system.requires", UNLOCKED),
        ("tool.uv.dev-dependencies", Role::Required),
        ("tool.uv.constraint-dependencies", Role::Shared),
        ("tool.uv.override-dependencies", Role::Shared),
        ("tool.pdm.dev-dependencies", Role::Required),
        ("tool.rye.dev-dependencies", Role::Required),
        ("tool.flit.metadata.requires", Role::Required),
        ("tool.flit.metadata.requires-extra", Role::Required),
    ] {
        lists(text, path.split('.').fold(&root, Node::get), role, out)?;
    }
    let tool = root.get("tool");
    for environment in &tool.get("hatch").get("envs").children {
        for line in environment.within(&["dependencies", "extra-dependencies"]) {
            lists(text, line, UNLOCKED, out)?;
        }
    }
    let poetry = tool.get("poetry");
    let sections = ["dependencies", "dev-dependencies"];
    for group in poetry.get("group").children.iter().chain([poetry]) {
        super::expect_tables(text, group, &sections)?;
        for member in group.within(&sections).filter(|member| member.key != "python") {
            let is_list = member.children.first().is_some_and(|child| child.key.is_empty());
            for choice in if is_list { &member.children[..] } else { std::slice::from_ref(member) }
            {
                out.require(
                    &member.key,
                    member.at,
                    choice.text().or(choice.field("version")),
                    Role::Required,
                );
            }
        }
    }
    Ok(())
}

/// The folder of a project in uv's workspace.
fn project_folder<'n>(package: &'n Node<'_>) -> Option<&'n str> {
    let source = package.get("source");
    source.field("editable").or(source.field("virtual"))
}

/// Blanks the lines that describe downloads, which are most of a lock file and of the time to parse it.
fn without_downloads(text: &str) -> String {
    let mut kept = String::with_capacity(text.len());
    let mut is_in_package = false;
    let mut is_in_list = false;
    for line in text.split_inclusive('\n') {
        let content = line.trim_ascii();
        is_in_list &= content.starts_with('{') && content.ends_with("},");
        // The parser must see a line that was cut off, even after the `}` of an inner table.
        let is_whole = || content.matches('{').count() == content.matches('}').count();
        if is_in_list || line.starts_with("sdist = {") && content.ends_with('}') && is_whole() {
            let blank = line.trim_end_matches(['\r', '\n']).len();
            kept.extend([&*" ".repeat(blank), &line[blank..]]);
        } else {
            kept.push_str(line);
            // In a table such as `[package.dev-dependencies]`, these keys name groups of dependencies.
            if content.starts_with('[') {
                is_in_package = content.starts_with("[[");
            }
            is_in_list = is_in_package && matches!(content, "files = [" | "wheels = [");
        }
    }
    kept
}

pub(super) fn lock(text: &str, out: &mut Listing<'_>) -> Result<(), Unread> {
    let text = &without_downloads(text);
    let root = tree::toml(text, out.pace)?;
    let packages = super::locked_packages(text, &root)?;
    let mut direct = HashSet::new();
    for (_, project) in &packages {
        let Some(folder) = project_folder(project) else { continue };
        out.count(folder.len());
        out.file.members.extend(paths::join("", folder));
        let groups = project.within(&["optional-dependencies", "dev-dependencies"]);
        let references =
            groups.chain([project.get("dependencies")]).flat_map(|list| &list.children);
        direct.extend(references.filter_map(|node| node.field("name")));
    }
    let has_projects = !out.file.members.is_empty();
    out.file.members.push(String::new());
    for (name, package) in packages {
        let is_direct = direct.contains(name);
        let is_known = is_direct || has_projects && project_folder(package).is_none();
        out.lock(
            name,
            package.get("name").at,
            package.field("version"),
            is_known.then_some(is_direct),
        );
    }
    Ok(())
}

pub(super) fn name_in_setup_cfg(text: &str) -> Option<&str> {
    let section = text.lines().skip_while(|line| line.trim() != "[metadata]").skip(1);
    section.take_while(|line| !line.starts_with('[')).find_map(|line| {
        let (key, value) = line.split_once(['=', ':'])?;
        (key.trim_end() == "name").then(|| value.trim())
    })
}

/// The literal argument `name` of the call of `setup`.
pub(super) fn name_in_setup_py(text: &str) -> Option<&str> {
    let arguments = text.rsplit_once("setup(")?.1;
    let mut depth = 0_usize;
    for (at, c) in arguments.char_indices() {
        match c {
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => depth = depth.checked_sub(1)?,
            'n' if depth == 0 && !arguments[..at].ends_with(is_name_char) => {
                let value = arguments[at..]
                    .strip_prefix("name")
                    .and_then(|rest| rest.trim_start().strip_prefix('='));
                if let Some(value) = value {
                    let (name, rest) = split_name(value.trim_start().strip_prefix(['"', '\''])?);
                    return rest.starts_with(['"', '\'']).then_some(name);
                }
            }
            _ => {}
        }
    }
    None
}
