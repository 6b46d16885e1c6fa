//! Patterns for functional and logic languages, Lisps and proof assistants.

use super::{Comments, Declaration, PLAIN, Syntax, line, margin, member, section};
use crate::symbols::SymbolKind::{
    Class, Constant, EnumMember, Field, Function, Impl, Interface, Macro, Method, Module,
    Namespace, Struct, Type, Variable,
};

const LISP: Comments = Comments { line: &[";"], block: &[("#|", "|#")], quotes: "\"" };
const HASKELL: Comments = Comments { line: &["--"], block: &[("{-", "-}")], quotes: "\"" };
const ML: Comments = Comments { line: &[], block: &[("(*", "*)")], quotes: "\"" };

const LISP_NAME: &str = r#"(?:[('#:]*)([^\s()'"]+)"#;
const LISP_DECLARATIONS: &[Declaration] = &[
    line(Macro, r"\((?:cl-)?(?:defmacro\*?|define-compiler-macro|define-modify-macro)\s+NAME"),
    line(
        Function,
        r"\((?:cl-)?(?:defun\*?|defsubst|defmethod|defgeneric|defalias|define-inline|define-(?:minor|derived|globalized-minor)-mode)\s+NAME",
    ),
    line(Class, r"\((?:defclass|define-condition)\s+NAME"),
    line(Struct, r"\((?:cl-)?defstruct\s+NAME"),
    line(Type, r"\((?:cl-)?deftype\s+NAME"),
    line(Module, r"\(defpackage\s+NAME"),
    line(Constant, r"\(defconst(?:ant)?\s+NAME"),
    line(Variable, r"\((?:defvar(?:-local|alias)?|defparameter|defcustom|defface|defgroup)\s+NAME"),
];

pub(super) const SYNTAXES: &[Syntax] = &[
    Syntax {
        languages: &["Elixir"],
        comments: Comments {
            line: &["#"],
            block: &[("\"\"\"", "\"\"\""), ("'''", "'''")],
            quotes: "\"",
        },
        has_clauses: true,
        name: r"([\w.]+[?!]?)",
        declarations: &[
            line(Module, r"defmodule\s+NAME"),
            line(Interface, r"defprotocol\s+NAME"),
            line(Impl, r"defimpl\s+NAME"),
            line(Function, r"(?:defp?|defdelegate)\s+NAME"),
            line(Macro, r"(?:defmacrop?|defguardp?)\s+NAME"),
            line(Type, r"@(?:type|typep|opaque)\s+NAME"),
            line(Method, r"@(?:macro)?callback\s+NAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Erlang"],
        comments: Comments { line: &["%"], block: &[], quotes: "\"" },
        has_clauses: true,
        name: r"'?([\w@.-]+)",
        declarations: &[
            section(Module, r"-module\s*\(\s*NAME"),
            margin(Struct, r"-record\s*\(\s*NAME"),
            margin(Macro, r"-define\s*\(\s*NAME"),
            margin(Type, r"-(?:type|opaque)\s+NAME"),
            margin(Function, r"('?[a-z][\w@.-]*'?)\s*\("),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Haskell", "C2hs Haskell", "PureScript", "Frege", "Curry"],
        comments: HASKELL,
        has_clauses: true,
        name: r"([\w']+)",
        declarations: &[
            section(Module, r"module\s+([\w.']+)"),
            margin(Type, r"(?:data|newtype)\s+(?:(?:family|instance)\s+)?(?:[^=]*=>\s*)?NAME").and(
                &[
                    (EnumMember, r"[^=|]*[=|]\s*(?:forall\s[^.]*\.\s*)?([A-Z][\w']*)"),
                    (Field, r"[^{]*\{\s*([a-z_][\w']*)\s*::"),
                ],
            ),
            margin(Type, r"type\s+(?:(?:family|instance)\s+)?(?:[^=]*=>\s*)?NAME"),
            margin(Class, r"class\s+(?:.*=>\s*)?NAME"),
            margin(Constant, r"pattern\s+NAME"),
            member(Function, r"([a-z_][\w']*)(?:\s*,\s*[\w']+)*\s*::"),
            member(Field, r"[{,]\s*([a-z_][\w']*)\s*::"),
            member(EnumMember, r"[=|]\s*(?:forall\s[^.]*\.\s*)?([A-Z][\w']*)").and(&[
                (EnumMember, r"[^|]*\|\s*([A-Z][\w']*)"),
                (Field, r"[^{]*\{\s*([a-z_][\w']*)\s*::"),
            ]),
            member(EnumMember, r"([A-Z][\w']*)\s*::"),
            // A function is found by its type signature or by its equation.
            margin(Function, r"([a-z_][\w']*)(?:\s*,\s*[\w']+)*\s*::"),
            margin(Function, r"([a-z_][\w']*)(?:\s+[^=|]*)?=(?:[^=>]|$)"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Elm"],
        comments: HASKELL,
        has_clauses: true,
        declarations: &[
            section(Module, r"(?:port\s+)?module\s+([\w.]+)"),
            margin(Struct, r"type\s+alias\s+NAME"),
            margin(Type, r"type\s+NAME").and(&[(EnumMember, r"[^=|]*[=|]\s*([A-Z]\w*)")]),
            member(EnumMember, r"[=|]\s*([A-Z]\w*)").and(&[(EnumMember, r"[^|]*\|\s*([A-Z]\w*)")]),
            margin(Function, r"(?:port\s+)?([a-z]\w*)\s*:(?:\s|$)"),
            margin(Function, r"([a-z]\w*)(?:\s+[^=]*)?=(?:[^=]|$)"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["OCaml", "Reason", "ReScript"],
        comments: Comments { line: &[], block: &[("(*", "*)"), ("/*", "*/")], quotes: "\"" },
        name: r"([\w']+)",
        declarations: &[
            line(Interface, r"module\s+type\s+NAME"),
            line(Module, r"module\s+(?:rec\s+)?NAME"),
            line(Type, r"type\s+(?:nonrec\s+|rec\s+)?(?:[+-]?'\w+\s+|\([^)]*\)\s*)?NAME").and(&[
                // Excludes modules: `type t = Order.t`.
                (EnumMember, r"[^=|]*[=|]\s*`?([A-Z][\w']*)\s*(?:of\b|[|:\]}]|$)"),
                (Field, r"[^{;]*[{;]\s*(?:mutable\s+)?([a-z_][\w']*)\s*:"),
            ]),
            member(EnumMember, r"[=|]\s*`?([A-Z][\w']*)\s*(?:of\b|[|:\]}]|$)")
                .and(&[(EnumMember, r"[^|]*\|\s*`?([A-Z][\w']*)\s*(?:of\b|[|:\]}]|$)")]),
            member(Field, r"(?:[{;]\s*)?(?:mutable\s+)?([a-z_][\w']*)\s*:[^=:]")
                .and(&[(Field, r"[^;]*;\s*(?:mutable\s+)?([a-z_][\w']*)\s*:")]),
            line(Type, r"exception\s+NAME"),
            line(Class, r"class\s+(?:virtual\s+|type\s+)?(?:\[[^\]]*\]\s*)?NAME"),
            line(Method, r"method!?\s+(?:(?:private|virtual)\s+)*NAME"),
            line(Function, r"(?:external|val)\s+NAME"),
            line(
                Function,
                r"let\s+(?:rec\s+)?(?:%\w+\s+)?([a-z_][\w']*)\s*(?::[^=]*)?=\s*(?:fun\b|function\b|\(.*\)\s*(?::[^=]*)?=>|\w+\s*=>)",
            ),
            line(Function, r"(?:let|and)\s+(?:rec\s+)?([a-z_][\w']*)\s+[^=:\s]"),
            margin(Constant, r"let\s+([a-z_][\w']*)\s*(?::[^=]*)?="),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["F#"],
        comments: Comments {
            line: &["//"],
            block: &[("(*", "*)"), ("\"\"\"", "\"\"\"")],
            quotes: "\"",
        },
        name: r"(?:``)?([\w']+)",
        declarations: &[
            section(Namespace, r"namespace\s+(?:rec\s+)?([\w.]+)"),
            line(Module, r"module\s+(?:(?:rec|private|internal|public)\s+)*([\w.]+)\s*="),
            section(Module, r"module\s+(?:(?:rec|private|internal|public)\s+)*([\w.]+)$"),
            line(Type, r"(?:type|exception)\s+(?:(?:private|internal|public)\s+)*NAME"),
            line(
                Method,
                r"(?:static\s+)?(?:member|override|default|abstract)\s+(?:(?:private|internal|inline|member|val)\s+)*(?:\w+\.)?NAME",
            ),
            member(EnumMember, r"\|\s*([A-Z]\w*)"),
            line(
                Function,
                r"(?:let|and)\s+(?:(?:rec|inline|private|internal|public)\s+)*([a-z_A-Z][\w']*)(?:<[^=(]*>)?(?:\s+[^=:\s]|\s*\()",
            ),
            margin(
                Constant,
                r"let\s+(?:(?:private|internal|public|mutable)\s+)*([a-z_A-Z][\w']*)\s*(?::[^=]*)?=",
            ),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Standard ML"],
        comments: ML,
        has_clauses: true,
        name: r"([\w']+)",
        declarations: &[
            line(Module, r"(?:structure|functor)\s+NAME"),
            line(Interface, r"signature\s+NAME"),
            line(Type, r"datatype\s+(?:'\w+\s+|\([^)]*\)\s*)?NAME")
                .and(&[(EnumMember, r"[^=|]*[=|]\s*([A-Z][\w']*)\s*(?:of\b|[|:\]}]|$)")]),
            member(EnumMember, r"[=|]\s*([A-Z][\w']*)\s*(?:of\b|[|:\]}]|$)")
                .and(&[(EnumMember, r"[^|]*\|\s*([A-Z][\w']*)\s*(?:of\b|[|:\]}]|$)")]),
            line(Type, r"(?:type|eqtype|exception)\s+(?:'+\w+\s+|\([^)]*\)\s*)?NAME"),
            line(Function, r"fun\s+(?:'\w+\s+|\([^)]*\)\s*)?NAME"),
            line(Method, r"val\s+NAME\s*:"),
            margin(Constant, r"val\s+(?:rec\s+)?NAME\s*="),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Clojure", "Hy", "Janet"],
        comments: Comments { line: &[";"], block: &[], quotes: "\"" },
        // The name may follow metadata such as `^:private`.
        name: r#"(?:\^\S+\s+)*([^\s()\[\]{}"]+)"#,
        declarations: &[
            section(Namespace, r"\(ns\s+NAME"),
            line(Function, r"\(def(?:n-?|multi|test)\s+NAME"),
            line(Macro, r"\(defmacro-?\s+NAME"),
            line(Interface, r"\(defprotocol\s+NAME"),
            line(Class, r"\(def(?:record|type|class)\s+NAME"),
            line(Variable, r"\(def[a-z-]*\s+NAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Common Lisp"],
        comments: LISP,
        ignore_case: true,
        name: LISP_NAME,
        declarations: LISP_DECLARATIONS,
        ..PLAIN
    },
    Syntax {
        languages: &["Emacs Lisp"],
        comments: Comments { line: &[";"], block: &[], quotes: "\"" },
        ignore_case: true,
        name: LISP_NAME,
        declarations: LISP_DECLARATIONS,
        ..PLAIN
    },
    Syntax {
        languages: &["Scheme", "Racket"],
        comments: LISP,
        name: r#"([^\s()\[\]"]+)"#,
        declarations: &[
            line(Macro, r"\(define-syntax(?:-rule|-parser)?\s+\(?NAME"),
            line(Struct, r"\((?:define-record-type|define-struct|struct)\s+\(?NAME"),
            line(Module, r"\((?:define-library|define-module|library|module\*?)\s+\(?NAME"),
            line(Function, r"\(define(?:\*|-public|/contract|/public|-method)?\s+\(+NAME"),
            line(Function, r"\(define\s+NAME\s+\((?:case-)?lambda\b"),
            margin(Variable, r"\(define(?:-public|-parameter)?\s+NAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Nix"],
        comments: Comments { line: &["#"], block: &[("/*", "*/"), ("''", "''")], quotes: "\"" },
        name: r#""?([\w'.-]+)"?"#,
        declarations: &[
            line(Function, r"NAME\s*=\s*(?:[\w'-]+|\{[^}]*\}(?:\s*@\s*\w+)?)\s*:(?:\s|$)"),
            // Attributes of the outermost set.
            margin(Variable, r" {0,2}NAME\s*="),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Prolog", "ECLiPSe"],
        comments: Comments { line: &["%"], block: &[("/*", "*/")], quotes: "" },
        has_clauses: true,
        declarations: &[
            section(Module, r":-\s*module\s*\(\s*NAME"),
            margin(Function, r"([a-z]\w*)\s*(?:\(.*\))?\s*(?::-|-->)"),
            margin(Function, r"([a-z]\w*)\s*\(.*\)\s*\.$"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Lean", "Lean 4"],
        comments: Comments { line: &["--"], block: &[("/-", "-/")], quotes: "\"" },
        name: r"([^\s({\[:]+)",
        declarations: &[
            line(
                Function,
                r"(?:@\[[^\]]*\]\s*)?(?:(?:private|protected|noncomputable|partial|unsafe)\s+)*(?:theorem|lemma|def|abbrev|axiom|opaque)\s+NAME",
            ),
            line(Struct, r"(?:@\[[^\]]*\]\s*)?structure\s+NAME"),
            line(Class, r"(?:@\[[^\]]*\]\s*)?class\s+(?:inductive\s+)?NAME"),
            line(Type, r"(?:@\[[^\]]*\]\s*)?inductive\s+NAME"),
        ],
        ..PLAIN
    },
    Syntax {
        languages: &["Rocq Prover"],
        comments: ML,
        name: r"([\w']+)",
        declarations: &[
            line(Interface, r"Module\s+Type\s+NAME"),
            line(Module, r"Module\s+(?:Import\s+|Export\s+)?NAME"),
            line(Type, r"(?:#\[[^\]]*\]\s*)?(?:Co)?Inductive\s+NAME"),
            line(Struct, r"(?:#\[[^\]]*\]\s*)?(?:Record|Structure)\s+NAME"),
            line(Class, r"(?:#\[[^\]]*\]\s*)?Class\s+NAME"),
            line(
                Function,
                r"(?:#\[[^\]]*\]\s*)?(?:(?:Local|Global|Program)\s+)*(?:Theorem|Lemma|Corollary|Proposition|Remark|Fact|Example|Definition|Fixpoint|CoFixpoint|Instance|Axiom|Parameter|Function|Ltac)\s+NAME",
            ),
        ],
        ..PLAIN
    },
];
