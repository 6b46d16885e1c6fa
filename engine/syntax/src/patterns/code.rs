//! Patterns for compiled, hardware description and shader languages.

use super::comments::C_WITH_TRIPLE_QUOTES;
use super::{Comments, PLAIN, Syntax, end, item, line, list, margin, member, section, typed};
use crate::symbols::SymbolKind::{
    Class, Constant, Constructor, Enum, EnumMember, Event, Field, Function, Impl, Interface, Macro,
    Method, Module, Namespace, Property, Struct, Trait, Type, Union, Variable,
};

pub(super) const SYNTAXES: &[Syntax] = &[
    Syntax {
        languages: &["Fortran", "Fortran Free Form"],
        comments: Comments { line: &["!"], block: &[], quotes: "\"'" },
        ignore_case: true,
        declarations: &[
            line(
                Function,
                r"(?:(?:pure|elemental|impure|recursive|module|double\s+precision|(?:integer|real|complex|logical|character|type|class)(?:\s*\*\s*(?:\d+|\(\*\))|\s*\([^)]*\))?)\s+)*function\s+NAME",
            ),
            line(
                Function,
                r"(?:(?:pure|elemental|impure|recursive|module)\s+)*(?:subroutine|entry)\s+NAME",
            ),
            section(Module, r"(?:module|program|submodule\s*\([^)]*\))\s*\bNAME$"),
            end(r"end\s*(?:module|submodule|program)\b"),
            line(Struct, r"type(?:\s*,[^:]*)?(?:\s*::\s*|\s+)NAME$"),
            line(Interface, r"(?:abstract\s+)?interface\s+NAME$"),
            member(Method, r"procedure(?:\s*\([^)]*\))?(?:\s*,[^:]*)?\s*::\s*NAME"),
            line(Constant, r"\w[^:]*,\s*parameter\b[^:]*::\s*NAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Objective-C", "Objective-C++"],
        declarations: &[
            section(Class, r"@interface\s+NAME"),
            section(Impl, r"@implementation\s+NAME"),
            section(Interface, r"@protocol\s+NAME\s*(?:<|$)"),
            end(r"@end\b"),
            line(Property, r"@property\s*(?:\([^)]*\))?.*[\s*]NAME\s*;"),
            // Requires a body, which excludes prototypes.
            line(
                Method,
                r"[-+]\s*(?:\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)\s*)?NAME(?:[^;{]*$|[^;{]*\{)",
            ),
            line(Enum, r"typedef\s+NS_(?:CLOSED_)?(?:ENUM|OPTIONS)\s*\([^,]*,\s*NAME"),
            line(Type, r"typedef\s+[^;(]*\(\s*[*^]\s*NAME\s*\)"),
            line(Type, r"typedef\s+.*[\s*]NAME\s*;"),
            line(Type, r"\}\s*NAME\s*;"),
            line(Struct, r"(?:typedef\s+)?struct\s+NAME\s*(?:\{|$)"),
            line(Enum, r"(?:typedef\s+)?enum\s+(?:class\s+)?NAME\s*(?::[^{]*)?(?:\{|$)"),
            line(Macro, r"#\s*define\s+NAME"),
            member(EnumMember, r"NAME\s*(?:=[^;]*)?,?$"),
            margin(Function, r"[A-Za-z_][\w\s*]*[\s*]NAME\s*\([^;]*$"),
            margin(Function, r"[A-Za-z_][\w\s*]*[\s*]NAME\s*\([^;{]*\{"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Dart"],
        comments: C_WITH_TRIPLE_QUOTES,
        declarations: &[
            line(Class, r"(?:(?:abstract|sealed|base|final|interface|mixin)\s+)*class\s+NAME"),
            line(Trait, r"(?:base\s+)?mixin\s+NAME"),
            line(Enum, r"enum\s+NAME"),
            line(Type, r"extension\s+(?:type\s+(?:const\s+)?)?NAME"),
            line(Type, r"typedef\s+NAME\s*(?:<.*>)?\s*="),
            line(Type, r"typedef\s+.*\sNAME\s*\("),
            margin(Constant, r"const\s+(?:[\w<>?, ]+\s+)?NAME\s*="),
            margin(Variable, r"(?:late\s+)?(?:final|var)\s+(?:[\w<>?, ]+\s+)?NAME\s*[=;]"),
            typed(Property, r"(?:[\w<>?,.]+\s+)*(?:get|set)\s+NAME"),
            typed(
                Function,
                r"[A-Za-z_][\w<>?,.\[\] ]*\s+NAME\s*(?:<[^(]*>)?\((?:[^;]*$|.*\)\s*(?:async\*?\s*|sync\*\s*)?(?:\{|=>))",
            ),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Zig"],
        comments: Comments { line: &["//", r"\\"], block: &[], quotes: "\"'" },
        declarations: &[
            line(
                Function,
                r#"(?:(?:pub|export|inline|noinline|extern(?:\s+"\w*")?)\s+)*fn\s+NAME"#,
            ),
            line(Struct, r"(?:pub\s+)?const\s+NAME\s*=\s*(?:extern\s+|packed\s+)?struct\b"),
            line(Enum, r"(?:pub\s+)?const\s+NAME\s*=\s*(?:enum|error)\b"),
            line(Union, r"(?:pub\s+)?const\s+NAME\s*=\s*(?:extern\s+|packed\s+)?union\b"),
            // Excludes imports.
            line(
                Constant,
                r"(?:pub\s+)?(?:export\s+)?const\s+NAME\s*(?::[^=]*)?=\s*(?:[^@\s]|@[^i\s]|$)",
            ),
            line(Variable, r"(?:pub\s+)?(?:export\s+)?(?:threadlocal\s+)?var\s+NAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Groovy", "Gradle", "Apex"],
        comments: C_WITH_TRIPLE_QUOTES,
        declarations: &[
            line(Class, r"(?:[a-z]+\s+)*class\s+NAME"),
            line(Interface, r"(?:[a-z]+\s+)*@?interface\s+NAME"),
            line(Trait, r"(?:[a-z]+\s+)*trait\s+NAME"),
            line(Enum, r"(?:[a-z]+\s+)*enum\s+NAME"),
            margin(Function, r"task\s+NAME"),
            line(Function, r#"tasks\.(?:register|create)\s*\(?\s*['"]NAME"#),
            typed(
                Function,
                r"(?:[a-z]+\s+)*[A-Za-z_][\w<>\[\].,? ]*\s+NAME\s*\([^;=]*(?:\)\s*(?:throws\s+[^{]*)?\{|$)",
            ),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &[
            "Visual Basic .NET",
            "Visual Basic 6.0",
            "VBA",
            "VBScript",
            "FreeBASIC",
            "QuickBASIC",
        ],
        comments: Comments { line: &["'"], block: &[], quotes: "\"" },
        ignore_case: true,
        declarations: &[
            line(Property, r"(?:\w+\s+){0,6}?property\s+(?:(?:get|let|set)\s+)?NAME"),
            line(Function, r"(?:\w+\s+){0,6}?(?:sub|function|operator)\s+NAME"),
            line(Class, r"(?:\w+\s+){0,4}?class\s+NAME"),
            line(Struct, r"(?:\w+\s+){0,3}?(?:structure|type)\s+NAME"),
            line(Interface, r"(?:\w+\s+){0,3}?interface\s+NAME"),
            line(Module, r"(?:\w+\s+){0,3}?module\s+NAME"),
            line(Enum, r"(?:\w+\s+){0,3}?enum\s+NAME"),
            line(Event, r"(?:\w+\s+){0,3}?event\s+NAME"),
            line(Namespace, r"namespace\s+([\w.]+)"),
            line(Constant, r"(?:\w+\s+){0,3}?const\s+NAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Pascal"],
        comments: Comments { line: &["//"], block: &[("{", "}"), ("(*", "*)")], quotes: "'" },
        ignore_case: true,
        name: r"(?:(\w+)\.)*(\w+)",
        declarations: &[
            section(Module, r"(?:unit|program|library)\s+([\w.]+)\s*;"),
            line(Constructor, r"(?:class\s+)?(?:constructor|destructor)\s+NAME"),
            line(Function, r"(?:class\s+)?(?:procedure|function|operator)\s+NAME"),
            line(
                Class,
                r"(?:type\s+)?(\w+)(?:<[^=]*>)?\s*=\s*(?:packed\s+)?(?:class|object)(?:\s*\(.*|\s+(?:abstract|sealed).*)?$",
            ),
            line(Struct, r"(?:type\s+)?(\w+)(?:<[^=]*>)?\s*=\s*(?:packed\s+)?record\b"),
            line(Interface, r"(?:type\s+)?(\w+)(?:<[^=]*>)?\s*=\s*interface(?:\s*\(.*)?$"),
            line(Enum, r"(?:type\s+)?(\w+)\s*=\s*\(\s*[A-Za-z]"),
            line(Property, r"property\s+(\w+)"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Ada"],
        comments: Comments { line: &["--"], block: &[], quotes: "\"" },
        ignore_case: true,
        declarations: &[
            line(Module, r"(?:private\s+)?package\s+(?:body\s+)?([\w.]+)"),
            line(
                Function,
                r#"(?:(?:not\s+)?overriding\s+)?(?:procedure|function|entry)\s+(?:\w+\.)*"?([^\s(;"]+)"#,
            ),
            line(Class, r"(?:task|protected)\s+(?:type\s+|body\s+)?NAME"),
            line(Enum, r"type\s+NAME\s+is\s*\(")
                .and(&[(EnumMember, r"\s*(?:is\s*\(|,)\s*([a-z]\w*)")]),
            line(Struct, r"type\s+NAME\s*(?:\([^)]*\)\s*)?is\s+.*\brecord\b"),
            line(Type, r"(?:sub)?type\s+NAME"),
            line(Constant, r"NAME\s*:\s*constant\b"),
            line(Type, r"NAME\s*:\s*exception\b"),
            member(Field, r"NAME(?:\s*,\s*\w+)*\s*:\s*(?:aliased\s+)?[a-z][^:]*(?::=.*)?;")
                .and(&[(Field, r"\s*,\s*(\w+)")]),
            line(Variable, r"NAME(?:\s*,\s*\w+)*\s*:\s*(?:aliased\s+)?[a-z][^:]*(?::=.*)?;")
                .and(&[(Variable, r"\s*,\s*(\w+)")]),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["COBOL"],
        comments: Comments { line: &["*>"], block: &[], quotes: "\"'" },
        ignore_case: true,
        name: r"([\w-]+)",
        statements: &[
            "communication",
            "configuration",
            "exit",
            "file",
            "goback",
            "input",
            "linkage",
            "local",
            "report",
            "screen",
            "working",
        ],
        declarations: &[
            section(Module, r"(?:\d{6}\s+)?(?:program|class|function)-id\s*\.\s*NAME"),
            typed(Function, r"(?:\d{6}\s+)?NAME\s+section\s*\."),
            line(Variable, r"(?:\d{6}\s+)?(?:01|77|78|fd)\s+NAME"),
            // A paragraph, whose name starts in column 8.
            margin(Function, r"[ \d]{6} ([A-Z0-9][\w-]*)\s*\.$"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["D"],
        comments: Comments { line: &["//"], block: &[("/*", "*/"), ("/+", "+/")], quotes: "\"" },
        declarations: &[
            section(Module, r"module\s+([\w.]+)\s*;"),
            line(Class, r"(?:[a-z]+\s+)*class\s+NAME"),
            line(Struct, r"(?:[a-z]+\s+)*struct\s+NAME"),
            line(Interface, r"(?:[a-z]+\s+)*interface\s+NAME"),
            line(Union, r"(?:[a-z]+\s+)*union\s+NAME"),
            line(Constant, r"(?:[a-z]+\s+)*enum\s+(?:\w+\s+)?NAME\s*="),
            line(Enum, r"(?:[a-z]+\s+)*enum\s+NAME"),
            line(Macro, r"(?:mixin\s+)?template\s+NAME"),
            line(Type, r"alias\s+NAME\s*(?:\(.*\))?\s*="),
            typed(
                Function,
                r"(?:(?:(?:const|deprecated|extern|immutable|inout|package|shared|\w+!)\([^()]*\)[\w.*\[\]]*|[A-Za-z_@][\w.@!*\[\]]*)\s+\*?)+NAME\s*\((?:[^;=]*$|[^;=]*=[^=;][^;]*[,)]$|[^;=]*\)[^;=]*(?:\{|=>))",
            ),
            member(Constructor, r"(?:[a-z@]+\s+)*(this)\s*\("),
            member(Field, r"(?:[a-z]+\s+)*[A-Za-z_][\w.!()\[\]]*\s+NAME\s*(?:=[^=].*)?;"),
            member(EnumMember, r"NAME\s*(?:=[^;]*)?,?$"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Nim"],
        comments: Comments {
            line: &["#"],
            block: &[("#[", "]#"), ("\"\"\"", "\"\"\"")],
            quotes: "\"",
        },
        name: r"`?([^\s`*(\[{:=]+)",
        declarations: &[
            line(Function, r"(?:proc|func|method|iterator|converter)\s+NAME"),
            line(Macro, r"(?:template|macro)\s+NAME"),
            line(Struct, r"(?:type\s+)?NAME\*?[^=]*=\s*(?:ref\s+|ptr\s+)?(?:object|tuple)\b"),
            line(Enum, r"(?:type\s+)?NAME\*?[^=]*=\s*enum\b"),
            line(Interface, r"(?:type\s+)?NAME\*?[^=]*=\s*concept\b"),
            line(Type, r"(?:type\s+)?NAME\*?[^=]*=\s*distinct\b"),
            margin(Constant, r"const\s+NAME"),
            margin(Variable, r"(?:let|var)\s+NAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Crystal"],
        comments: Comments { line: &["#"], block: &[], quotes: "\"" },
        name: r"([\w:]+[?!]?)",
        declarations: &[
            line(Function, r"(?:(?:private|protected|abstract)\s+)*(?:def|fun)\s+(?:self\.)?NAME"),
            line(Macro, r"(?:private\s+)?macro\s+NAME"),
            line(Class, r"(?:(?:private|abstract)\s+)*(?:class|annotation)\s+NAME"),
            line(Struct, r"(?:(?:private|abstract)\s+)*struct\s+NAME"),
            line(Module, r"(?:private\s+)?(?:module|lib)\s+NAME"),
            line(Enum, r"(?:private\s+)?enum\s+NAME"),
            line(Type, r"alias\s+NAME"),
            line(Constant, r"([A-Z]\w*)\s*=[^=]"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Solidity"],
        declarations: &[
            line(Class, r"(?:abstract\s+)?(?:contract|library)\s+NAME"),
            line(Interface, r"interface\s+NAME"),
            line(Struct, r"struct\s+NAME"),
            line(Enum, r"enum\s+NAME"),
            line(Event, r"event\s+NAME"),
            line(Type, r"(?:error|type)\s+NAME"),
            line(Function, r"(?:function|modifier)\s+NAME"),
            member(
                Field,
                r"(?:mapping\s*\(.*\)|[\w.\[\]]+)(?:\s+(?:public|private|internal|constant|immutable|override))*\s+NAME\s*[=;]",
            ),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Assembly", "Unix Assembly", "Motorola 68K Assembly"],
        comments: Comments { line: &[";"], block: &[("/*", "*/")], quotes: "\"" },
        ignore_case: true,
        name: r"([A-Za-z_$?@][\w.$?@]*)",
        declarations: &[
            line(Macro, r"[.%]i?macro\s+NAME"),
            line(Macro, r"NAME:?\s+macro\b"),
            line(Constant, r"(?:\.equ|\.set)\s+NAME"),
            line(Constant, r"#\s*define\s+NAME"),
            line(Constant, r"NAME:?\s+equ\b"),
            line(Function, r"NAME\s+proc\b"),
            // Linux: `SYM_FUNC_START(name)`, `ENTRY(name)`.
            line(Function, r"(?:SYM_\w*START\w*|ENTRY)\s*\(\s*NAME"),
            line(Function, r"NAME:(?:\s|$)"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["VHDL"],
        comments: Comments { line: &["--"], block: &[("/*", "*/")], quotes: "\"" },
        ignore_case: true,
        declarations: &[
            line(Class, r"(?:entity|component)\s+NAME\s*(?:is\b|$)"),
            line(Impl, r"architecture\s+\w+\s+of\s+NAME"),
            line(Module, r"package\s+(?:body\s+)?NAME\s+is"),
            line(Function, r"(?:(?:pure|impure)\s+)?(?:function|procedure)\s+NAME"),
            line(Function, r"NAME\s*:\s*(?:postponed\s+)?process\b"),
            line(Struct, r"type\s+NAME\s+is\s+record\b"),
            line(Type, r"(?:sub)?type\s+NAME"),
            line(Constant, r"constant\s+NAME").and(&[(Constant, r"\s*,\s*(\w+)")]),
            line(Variable, r"(?:signal|shared\s+variable)\s+NAME")
                .and(&[(Variable, r"\s*,\s*(\w+)")]),
            member(Field, r"NAME(?:\s*,\s*\w+)*\s*:\s*[\w.]+(?:\s*\(.*\)|\s+range\s.*)?\s*;")
                .and(&[(Field, r"\s*,\s*(\w+)")]),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Verilog", "SystemVerilog"],
        comments: Comments { line: &["//"], block: &[("/*", "*/")], quotes: "\"" },
        declarations: &[
            line(
                Module,
                r"(?:module|macromodule|program|package)\s+(?:(?:static|automatic)\s+)?NAME",
            ),
            line(Class, r"(?:virtual\s+)?class\s+(?:automatic\s+)?NAME"),
            line(Interface, r"interface\s+(?:class\s+)?NAME"),
            line(
                Function,
                r"(?:(?:virtual|static|local|protected)\s+)*(?:function|task)\s+(?:[^(;]*[\s\]])?(?:(\w+)::)?(\w+)\s*[(;]",
            ),
            line(Type, r"typedef\s+.*[\s\]}]NAME\s*(?:\[[^\]]*\]\s*)?;"),
            line(Type, r"\}\s*NAME\s*;"),
            line(Constant, r"(?:parameter|localparam)\s+(?:[^=]*[\s\]])?NAME\s*="),
            line(Class, r"covergroup\s+NAME"),
            list(r"(?:typedef\s+)?enum\b[^;{]*(?:\{[^}]*)?$"),
            item(EnumMember, r",?\s*([A-Za-z_]\w*)\s*(?:=[^;]*|,.*)?$")
                .and(&[(EnumMember, r"[^,;]*,\s*(\w+)")]),
            // A line in a list of parameters: `WIDTH = 8,`.
            line(Constant, r"([A-Z]\w*)\s*=\s*(?:\d*'s?[bodhBODH])?\w+\s*,$"),
            line(Macro, r"`define\s+NAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["GLSL", "HLSL", "Metal", "OpenCL", "SourcePawn"],
        declarations: &[
            line(Macro, r"#\s*define\s+NAME"),
            line(Struct, r"(?:typedef\s+)?struct\s+NAME"),
            line(Struct, r"cbuffer\s+NAME"),
            margin(Function, r"[A-Za-z_][\w\s*<>,&]*[\s*&]NAME\s*\((?:[^;]*$|[^;{]*\{)"),
            margin(
                Variable,
                r"(?:layout\s*\([^)]*\)\s*)?(?:flat\s+)?(?:uniform|in|out|varying|attribute|constant|const)\s+.*?\sNAME\s*(?:\[[^\]]*\]\s*)?[=;]",
            ),
        ],
        ..PLAIN
    },
    Syntax {
        // These languages have a keyword before each name.
        languages: &[
            "ActionScript",
            "C3",
            "Cairo",
            "Carbon",
            "Gleam",
            "Hare",
            "Haxe",
            "Move",
            "Noir",
            "Rhai",
            "Squirrel",
            "Sway",
            "V",
            "WGSL",
        ],
        name: r"(?:(\w+)(?:::|\.))*(\w+)",
        declarations: &[
            line(
                Function,
                r"(?:(?:[a-z]+|pub\([^)]*\)|@\w+(?:\([^)]*\))?)\s+)*(?:fn|fun|func|function)\s+(?:\(\w+\s+[^)]*\)\s*)?NAME\s*[(<\[]",
            ),
            line(Class, r"(?:[a-z]+\s+)*(?:class|contract)\s+NAME"),
            line(Struct, r"(?:pub(?:lic)?\s+)?struct\s+NAME"),
            line(Type, r"(?:enum\s+)?abstract\s+NAME\s*(?:<.*>)?\s*\("),
            line(Enum, r"(?:pub(?:lic)?\s+)?enum\s+NAME"),
            line(Interface, r"(?:pub(?:lic)?\s+)?(?:interface|trait)\s+NAME"),
            line(Type, r"(?:pub(?:lic)?\s+)?(?:opaque\s+)?(?:type|typedef|alias)\s+NAME"),
            section(Module, r"module\s+([\w:]+)\s*;"),
            line(Module, r"(?:pub\s+)?(?:mod|module)\s+([\w:]+)"),
            line(Constant, r"(?:pub(?:lic)?\s+)?(?:const|def)\s+NAME"),
            member(
                Field,
                r"(?:(?:[a-z]+|@:?\w+(?:\([^)]*\))?)\s+)*(?:var|final)\s+(\w+)\s*(?:\(.*\)\s*)?[:=;]",
            ),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Odin"],
        declarations: &[
            line(Function, r"NAME\s*::\s*(?:#\w+\s+)*proc\b"),
            line(Struct, r"NAME\s*::\s*(?:distinct\s+)?struct\b"),
            line(Enum, r"NAME\s*::\s*enum\b"),
            line(Union, r"NAME\s*::\s*union\b"),
            line(Constant, r"NAME\s*::\s*\S"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Vala"],
        declarations: &[
            line(Class, r"(?:[a-z]+\s+)*class\s+([\w.]+)"),
            line(Interface, r"(?:[a-z]+\s+)*interface\s+([\w.]+)"),
            line(Struct, r"(?:[a-z]+\s+)*struct\s+([\w.]+)"),
            line(Enum, r"(?:[a-z]+\s+)*(?:enum|errordomain)\s+([\w.]+)"),
            line(Namespace, r"namespace\s+([\w.]+)"),
            line(Event, r"(?:[a-z]+\s+)*signal\s+.*\sNAME\s*\("),
            member(EnumMember, r"([A-Z][A-Z0-9_]*)\s*(?:=[^;]*)?,?$"),
            typed(Function, r"[a-z][\w<>\[\].,? ]*\s+NAME\s*\([^;=]*(?:\)[^;={]*\{|$)"),
        ],
        ..PLAIN
    },
];
