//! Patterns for database, interface definition, build and configuration languages.

use super::comments::{C_WITH_HASH, HASH};
use super::{Comments, PLAIN, Syntax, line, margin, member, typed};
use crate::symbols::SymbolKind::{
    Class, Constant, Enum, EnumMember, Field, Function, Interface, Macro, Method, Module,
    Namespace, Struct, Type, Union, Variable,
};

pub(super) const SYNTAXES: &[Syntax] = &[
    Syntax {
        languages: &["SQL", "PLSQL", "PLpgSQL", "TSQL", "SQLPL", "HiveQL"],
        comments: Comments { line: &["--"], block: &[("/*", "*/")], quotes: "'" },
        ignore_case: true,
        // A name with an optional schema, in the quoting style of any database.
        name: r#"(?:["`\[]?([\w$#@]+)["`\]]?\s*\.\s*)*["`\[]?([\w$#]+)"#,
        declarations: &[
            line(Struct, r"create\s+(?:[\w=.`@%']+\s+){0,4}?table\s+(?:if\s+not\s+exists\s+)?NAME"),
            line(Type, r"create\s+(?:[\w=.`@%']+\s+){0,6}?view\s+(?:if\s+not\s+exists\s+)?NAME"),
            line(
                Function,
                r"create\s+(?:[\w=.`@%']+\s+){0,6}?(?:function|proc|procedure|trigger|aggregate|event)\s+(?:if\s+not\s+exists\s+)?NAME",
            ),
            line(
                Type,
                r"create\s+(?:or\s+replace\s+)?(?:type|domain)\s+(?:body\s+)?(?:if\s+not\s+exists\s+)?NAME",
            ),
            line(
                Module,
                r"create\s+(?:or\s+replace\s+)?(?:(?:non)?editionable\s+)?package\s+(?:body\s+)?NAME",
            ),
            line(Namespace, r"create\s+(?:schema|database)\s+(?:if\s+not\s+exists\s+)?NAME"),
            line(
                Variable,
                r"create\s+(?:\w+\s+){0,3}?(?:index|sequence|synonym)\s+(?:concurrently\s+)?(?:if\s+not\s+exists\s+)?NAME",
            ),
            // A routine inside a package.
            line(Function, r"(?:static\s+|member\s+)?(?:function|procedure)\s+NAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Protocol Buffer"],
        declarations: &[
            line(Struct, r"message\s+NAME"),
            line(Enum, r"enum\s+NAME"),
            line(Interface, r"service\s+NAME"),
            line(Method, r"rpc\s+NAME"),
            line(Union, r"oneof\s+NAME"),
            line(
                Field,
                r"(?:(?:optional|repeated|required)\s+)?(?:map\s*<[^>]*>|\.?[A-Za-z_][\w.]*)\s+NAME\s*=\s*\d",
            ),
            line(EnumMember, r"NAME\s*=\s*-?\d"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["GraphQL"],
        comments: Comments { line: &["#"], block: &[("\"\"\"", "\"\"\"")], quotes: "\"" },
        declarations: &[
            line(Class, r"type\s+NAME"),
            line(Interface, r"interface\s+NAME"),
            line(Enum, r"enum\s+NAME"),
            line(Union, r"union\s+NAME"),
            line(Struct, r"input\s+NAME"),
            line(Type, r"scalar\s+NAME"),
            line(Function, r"(?:query|mutation|subscription|fragment|directive)\s+@?NAME"),
            line(Field, r"NAME\s*(?:\(.*\))?\s*:\s*\[?\w"),
            member(EnumMember, r"NAME(?:\s+@.*)?$"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Thrift"],
        comments: C_WITH_HASH,
        declarations: &[
            line(Struct, r"struct\s+NAME"),
            line(Class, r"exception\s+NAME"),
            line(Enum, r"enum\s+NAME"),
            line(Union, r"union\s+NAME"),
            line(Interface, r"service\s+NAME"),
            line(Type, r"typedef\s+.*\s+NAME\s*[,;]?$"),
            line(Constant, r"const\s+\S+\s+NAME"),
            line(Method, r"(?:oneway\s+)?(?:(?:map|list|set)\s*<.*>|[A-Za-z_][\w.]*)\s+NAME\s*\("),
            line(Field, r"\d+\s*:[^=]*[\s>]NAME\s*(?:=.*)?[,;]?$"),
            member(EnumMember, r"NAME\s*(?:=\s*\w+)?\s*[,;]?$"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["HCL", "Terraform Template"],
        comments: Comments { line: &["#", "//"], block: &[("/*", "*/")], quotes: "\"" },
        name: r#""?([\w.-]+)"?"#,
        declarations: &[
            // `resource "aws_instance" "web"`: `web` belongs to the kind of resource.
            line(Class, r#"(?:resource|data|ephemeral)\s+"?([\w-]+)"?\s+NAME"#),
            line(Module, r"module\s+NAME"),
            line(Variable, r"(?:variable|output)\s+NAME"),
            line(Namespace, r"provider\s+NAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Bicep"],
        comments: Comments { line: &["//"], block: &[("/*", "*/")], quotes: "'" },
        declarations: &[
            line(Variable, r"(?:param|var|output)\s+NAME"),
            line(Class, r"resource\s+NAME"),
            line(Module, r"module\s+NAME"),
            line(Function, r"func\s+NAME"),
            line(Type, r"type\s+NAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Makefile"],
        comments: Comments { line: &["#"], block: &[], quotes: "" },
        name: r"([\w./%+-]+)",
        declarations: &[
            margin(Macro, r"define\s+NAME"),
            margin(Variable, r"(?:(?:export|override)\s+)*NAME\s*(?:[:+?!]|::)?="),
            // An indented assignment in a conditional. The required blanks exclude shell assignments in recipes.
            line(Variable, r"(?:(?:export|override)\s+)*NAME\s+(?:[:+?!]|::)?=\s"),
            // Excludes special targets such as `.PHONY`.
            margin(Function, r"([\w/%+-][\w./%+-]*)(?:\s+[\w./%+-]+)*\s*(?:::?|&:)(?:[^=:]|$)"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Just"],
        comments: HASH,
        name: r"([\w-]+)",
        declarations: &[
            margin(Variable, r"(?:export\s+)?NAME\s*:="),
            margin(Function, r"@?NAME(?:\s[^:=]*(?:=[^:]*)?)?:(?:[^=]|$)"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["CMake"],
        comments: Comments { line: &["#"], block: &[("#[[", "]]")], quotes: "\"" },
        ignore_case: true,
        name: r#""?([\w.:+-]+)"#,
        declarations: &[
            line(Function, r"function\s*\(\s*NAME"),
            line(Macro, r"macro\s*\(\s*NAME"),
            line(Module, r"project\s*\(\s*NAME"),
            line(Class, r"add_(?:executable|library|custom_target)\s*\(\s*NAME"),
            line(Variable, r"(?:set|option)\s*\(\s*NAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Dockerfile"],
        comments: HASH,
        ignore_case: true,
        name: r"([\w.-]+)",
        declarations: &[
            line(Class, r"from\s+.*\sas\s+NAME"),
            line(Variable, r"(?:arg|env)\s+NAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Puppet"],
        comments: HASH,
        name: r"([\w:]+)",
        declarations: &[
            line(Class, r"class\s+NAME"),
            line(Type, r"(?:define|type)\s+NAME"),
            line(Function, r"(?:function|plan)\s+NAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["WebIDL"],
        declarations: &[
            line(Interface, r"(?:partial\s+)?(?:callback\s+)?interface\s+(?:mixin\s+)?NAME"),
            line(Struct, r"(?:partial\s+)?dictionary\s+NAME"),
            line(Enum, r"enum\s+NAME"),
            line(Namespace, r"(?:partial\s+)?namespace\s+NAME"),
            line(Type, r"typedef\s+.*\s+NAME\s*;"),
            typed(Method, r"(?:static\s+)?[\w<>?, ]+\s+NAME\s*\("),
        ],
        ..PLAIN
    },
];
