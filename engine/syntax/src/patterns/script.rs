//! Patterns for scripting languages.

use super::comments::{HASH, PYTHON};
use super::{Comments, PLAIN, Syntax, line, margin, member, section, typed};
use crate::symbols::SymbolKind::{
    Class, Constant, Enum, Event, Field, Function, Interface, Macro, Module, Namespace, Struct,
    Type, Variable,
};

pub(super) const SYNTAXES: &[Syntax] = &[
    Syntax {
        languages: &["Lua", "Luau"],
        comments: Comments {
            line: &["--"],
            block: &[("--[[", "]]"), ("--[=[", "]=]"), ("--[==[", "]==]"), ("[[", "]]")],
            quotes: "\"'",
        },
        name: r"(?:(\w+)[.:])*(\w+)",
        declarations: &[
            line(Function, r"(?:local\s+)?function\s+NAME"),
            line(Function, r"(?:local\s+)?NAME\s*=\s*function\b"),
            line(Type, r"(?:export\s+)?type\s+(\w+)\s*(?:<[^=]*>)?\s*="),
            margin(Variable, r"(?:local\s+)?NAME\s*(?:<\w+>\s*)?(?::[^=]*)?=(?:[^=]|$)"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Perl"],
        comments: Comments {
            line: &["#"],
            block: &[
                ("\n=pod", "\n=cut"),
                ("\n=head", "\n=cut"),
                ("\n=over", "\n=cut"),
                ("\n=item", "\n=cut"),
                ("\n=begin", "\n=cut"),
                ("\n=for", "\n=cut"),
                ("\n=encoding", "\n=cut"),
                ("\n__END__", ""),
                ("\n__DATA__", ""),
            ],
            quotes: "",
        },
        declarations: &[
            section(Module, r"package\s+([\w:]+)"),
            line(Class, r"(?:class|role)\s+([\w:]+)\s*[^=\w\s]"),
            line(Function, r"(?:my\s+|async\s+)*(?:sub|method|fun)\s+(?:(\w+)(?:::|'))*(\w+)"),
            line(Constant, r"use\s+constant\s+\{?\s*NAME\s*(?:=>|,)"),
            margin(Variable, r"our\s+[$@%]NAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Raku"],
        comments: Comments { line: &["#"], block: &[("\n=begin", "\n=end")], quotes: "" },
        name: r"([\w:'-]+)",
        declarations: &[
            line(
                Function,
                r"(?:(?:my|our|multi|proto|only)\s+)*(?:sub|method|submethod|token|rule|regex)\s+!?NAME",
            ),
            line(Class, r"(?:(?:my|our)\s+)?(?:class|grammar)\s+NAME"),
            line(Interface, r"(?:(?:my|our)\s+)?role\s+NAME"),
            line(Module, r"(?:unit\s+)?(?:module|package)\s+NAME"),
            line(Enum, r"(?:(?:my|our)\s+)?enum\s+NAME"),
            line(Constant, r"(?:(?:my|our)\s+)?constant\s+[$@%]?NAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["R"],
        comments: HASH,
        name: r#"[`"']?([\w.]+)[`"']?"#,
        declarations: &[
            line(Function, r"NAME\s*(?:<<?-|=)\s*(?:function\b|\\\()"),
            line(Class, r"NAME\s*(?:<<?-|=)\s*(?:R6::)?(?:R6Class|setRefClass|new_class)\s*\("),
            line(Class, r"(?:methods::)?setClass\s*\(\s*NAME"),
            line(Function, r"(?:methods::)?set(?:Generic|Method)\s*\(\s*NAME"),
            margin(Variable, r"NAME\s*<<?-"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Julia"],
        comments: Comments {
            line: &["#"],
            block: &[("#=", "=#"), ("\"\"\"", "\"\"\"")],
            quotes: "\"",
        },
        // `Base.show` adds a method to `show`.
        name: r"(?:\w+\.)*([\w!]+)",
        declarations: &[
            section(Module, r"(?:bare)?module\s+NAME"),
            line(Function, r"(?:@[\w.]+\s+)*function\s+NAME"),
            line(Macro, r"macro\s+NAME"),
            line(Struct, r"(?:@[\w.]+\s+)*(?:mutable\s+)?struct\s+NAME"),
            line(Type, r"(?:abstract|primitive)\s+type\s+NAME"),
            member(Field, r"(?:const\s+)?(\w+)\s*::"),
            margin(Constant, r"const\s+NAME"),
            margin(
                Function,
                r"(?:[\w.]*@[\w.]+\s+)*NAME(?:\{[^}]*\})?\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)(?:\s*::\s*[^=]+)?(?:\s*where\s+[^=]+)?\s*=(?:[^=]|$)",
            ),
            // A function whose parameter list continues on the next line.
            margin(Function, r"(?:@[\w.]+\s+)*NAME(?:\{[^}]*\})?\([^()]*::[^()]*$"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Tcl"],
        comments: Comments { line: &[], block: &[], quotes: "" },
        name: r#"(?:(\w+)?::)*([^\s:{}"]+)"#,
        declarations: &[
            line(Function, r"proc\s+NAME"),
            line(Function, r"method\s+([\w.-]+)\s+\{"),
            line(Namespace, r"namespace\s+eval\s+([\w:]+)"),
            line(Class, r"(?:::)?oo::class\s+create\s+([\w:]+)"),
            margin(Variable, r"set\s+(\w+)\s"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["PowerShell"],
        comments: Comments {
            line: &["#"],
            block: &[("<#", "#>"), ("@\"", "\n\"@"), ("@'", "\n'@")],
            quotes: "\"'",
        },
        ignore_case: true,
        declarations: &[
            line(
                Function,
                r"(?:function|filter|workflow)\s+(?:(?:global|script|local|private):)?([\w-]+)",
            ),
            line(Class, r"class\s+NAME"),
            line(Enum, r"enum\s+NAME"),
            member(
                Function,
                r"(?:(?:static|hidden)\s+)*(?:\[[\w\[\].]+\]\s*)?NAME\s*\([^;]*\)\s*(?:\{|$)",
            ),
            margin(Variable, r"\$(?:(?:global|script):)?NAME\s*=(?:[^=]|$)"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Vim script"],
        comments: Comments { line: &[], block: &[], quotes: "" },
        name: r"(?:[a-z]:|<SID>)?([\w#.]+)",
        declarations: &[
            line(Function, r"fu(?:n(?:c(?:t(?:i(?:on?)?)?)?)?)?!?\s+NAME\s*\("),
            line(Function, r"(?:export\s+)?(?:static\s+)?def!?\s+NAME\s*\("),
            line(Class, r"(?:export\s+)?(?:abstract\s+)?class\s+NAME"),
            line(Macro, r"com(?:mand)?!?\s+(?:-\S+\s+)*([A-Z]\w*)"),
            line(Variable, r"let\s+[bgstw]:([\w#.]+)\s*="),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["MATLAB"],
        comments: Comments { line: &["%"], block: &[("\n%{", "%}")], quotes: "" },
        declarations: &[
            line(Function, r"function\s+(?:[^=(]*=\s*)?(?:\w+\.)?NAME"),
            line(Class, r"classdef\s*(?:\([^)]*\)\s*)?\bNAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["CoffeeScript", "LiveScript"],
        comments: Comments { line: &["#"], block: &[("###", "###")], quotes: "\"'" },
        declarations: &[
            line(Class, r"(?:.*=\s*)?class\s+(?:\w+\.)*NAME"),
            line(Function, r"(?:@|(?:\w+\.)+)?NAME\s*[:=]\s*(?:\(.*\)\s*)?[-=]>"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Awk", "fish", "jq"],
        comments: HASH,
        name: r"([\w.-]+)",
        declarations: &[line(Function, r"(?:function|func|def)\s+NAME")],
        ..PLAIN
    },
    Syntax {
        languages: &["Batchfile"],
        comments: Comments { line: &[], block: &[], quotes: "" },
        declarations: &[line(Function, r":([\w.-]+)")],
        ..PLAIN
    },
    Syntax {
        languages: &["Nushell"],
        comments: HASH,
        name: r#"["']?([\w. -]*[\w-])"#,
        declarations: &[
            line(Function, r"(?:export\s+)?def\s+(?:--\w+\s+)*NAME"),
            line(Module, r"(?:export\s+)?module\s+NAME"),
            line(Function, r"(?:export\s+)?alias\s+([\w-]+)\s*="),
            margin(Constant, r"(?:export\s+)?const\s+(\w+)"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["GDScript"],
        comments: Comments { line: &["#"], block: &[("\"\"\"", "\"\"\"")], quotes: "\"'" },
        declarations: &[
            section(Class, r"class_name\s+NAME"),
            line(Class, r"class\s+NAME"),
            line(Function, r"(?:@\w+(?:\([^)]*\))?\s+)*(?:static\s+)?func\s+NAME"),
            line(Event, r"signal\s+NAME"),
            line(Enum, r"enum\s+NAME"),
            line(Constant, r"const\s+NAME"),
            line(
                Variable,
                r"(?:@\w+(?:\([^)]*\))?\s+)*(?:static\s+)?(?:onready\s+|export(?:\([^)]*\))?\s+)?var\s+NAME",
            ),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Cython", "Mojo"],
        comments: PYTHON,
        declarations: &[
            line(Class, r"(?:cdef\s+)?(?:public\s+)?(?:class|cppclass)\s+NAME"),
            line(Struct, r"(?:cdef\s+|ctypedef\s+)?(?:packed\s+)?struct\s+NAME"),
            line(Enum, r"(?:cdef\s+|cpdef\s+|ctypedef\s+)enum\s+NAME"),
            line(Interface, r"trait\s+NAME"),
            line(Function, r"(?:async\s+)?(?:def|fn)\s+NAME"),
            typed(Function, r"(?:cdef|cpdef)\s+(?:[^=(]*[\s*&\]])?NAME\s*\("),
            margin(Constant, r"(?:alias|DEF)\s+NAME\s*="),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["SAS", "Stata"],
        comments: Comments { line: &[], block: &[("/*", "*/")], quotes: "" },
        ignore_case: true,
        declarations: &[
            line(Macro, r"%macro\s+NAME"),
            line(Function, r"prog(?:ram)?\s+(?:def(?:ine)?\s+)?NAME"),
        ],
        ..PLAIN
    },
];
