//! Tests for scripting languages.

use super::assert_symbols;

#[test]
fn lua() {
    assert_symbols(
        "Lua",
        "--[[\nfunction commented() end\n]]\nlocal M = {}\nlocal limit = 3\nfunction M.open(a)\n  local inner = 1\nend\n\
         function Account:close() end\nlocal function hidden() end\nM.twice = function(a) return a * 2 end\n",
        &[
            "variable M",
            "variable limit",
            "impl M",
            "method M.open",
            "impl Account",
            "method Account.close",
            "function hidden",
            "method M.twice",
        ],
    );
    assert_symbols("Luau", "export type Point = { x: number }\n", &["type Point"]);
}

#[test]
fn perl() {
    assert_symbols(
        "Perl",
        "package Shop::Order;\nuse constant LIMIT => 3;\nour $VERSION = 1;\n=head1 NAME\n\nsub commented {}\n\n=cut\n\
         sub total {\n  my $x = 1;\n}\npackage Other {\n  sub inner { }\n}\n__END__\nsub ended { }\n",
        &[
            "module Shop::Order",
            "constant Shop::Order.LIMIT",
            "variable Shop::Order.VERSION",
            "function Shop::Order.total",
            "module Other",
            "function Other.inner",
        ],
    );
    assert_symbols(
        "Raku",
        "class Point {\n  method length() { }\n}\nrole Drawn { }\nmulti sub area($a) { }\nenum Color <Red>;\nconstant $limit = 3;\n",
        &[
            "class Point",
            "method Point.length",
            "interface Drawn",
            "function area",
            "enum Color",
            "constant limit",
        ],
    );
}

#[test]
fn statistics() {
    assert_symbols(
        "R",
        "limit <- 3\nread.orders <- function(path) {\n  inner <- 1\n}\nAccount <- R6Class(\"Account\")\nsetClass(\"Person\")\n\
         setGeneric(\"area\", function(x) 1)\ntwice = \\(x) x * 2\n",
        &[
            "variable limit",
            "function read.orders",
            "class Account",
            "class Person",
            "function area",
            "function twice",
        ],
    );
    assert_symbols(
        "Julia",
        "module Shop\nconst LIMIT = 3\nabstract type Shape end\nmutable struct Point\n  x::Int\nend\n\
         function Base.show(io, p::Point)\n  print(io)\nend\narea(p::Point) = p.x\nmacro twice(a) end\n@inline function push!(a) end\n",
        &[
            "module Shop",
            "constant Shop.LIMIT",
            "type Shop.Shape",
            "struct Shop.Point",
            "field Point.x",
            "function Shop.show",
            "function Shop.area",
            "macro Shop.twice",
            "function Shop.push!",
        ],
    );
    assert_symbols(
        "MATLAB",
        "classdef Account < handle\n  methods\n    function pay(self)\n    end\n  end\nend\n% function commented()\nfunction [a, b] = solve(x)\nend\n",
        &["class Account", "method Account.pay", "function solve"],
    );
    assert_symbols("SAS", "%macro report(a);\n%mend;\n", &["macro report"]);
    assert_symbols("Stata", "program define report\nend\n", &["function report"]);
}

#[test]
fn shells() {
    assert_symbols(
        "PowerShell",
        "<#\nfunction Commented {}\n#>\n$Limit = 3\nfunction Get-Order {\n  if ($a) { }\n}\nfilter script:Only-Open { }\n\
         class Order {\n  [int] Total([int]$tax) { return 1 }\n}\nenum State { Open }\n",
        &[
            "variable Limit",
            "function Get-Order",
            "function Only-Open",
            "class Order",
            "method Order.Total",
            "enum State",
        ],
    );
    assert_symbols("Batchfile", ":: comment\n:build\ngoto :eof\n", &["function build"]);
    assert_symbols("fish", "function open-order\nend\n", &["function open-order"]);
    assert_symbols("Awk", "function area(a) { }\n", &["function area"]);
    assert_symbols("jq", "def twice: . * 2;\n", &["function twice"]);
    assert_symbols(
        "Nushell",
        "export def \"order open\" [] { }\nmodule shop { }\nalias ll = ls -l\nconst limit = 3\n",
        &["function order open", "module shop", "function ll", "constant limit"],
    );
    assert_symbols(
        "Tcl",
        "namespace eval shop {\n  proc open {a} { }\n}\nproc ::shop::close {} { }\noo::class create Order {\n  method total {} { }\n}\nset limit 3\n",
        &[
            "namespace shop",
            "function shop.open",
            "function shop.close",
            "class Order",
            "method Order.total",
            "variable limit",
        ],
    );
}

#[test]
fn editors_and_games() {
    assert_symbols(
        "Vim script",
        "let g:loaded_shop = 1\nfunction! shop#open(a) abort\n  let l:x = 1\nendfunction\nfu s:hidden()\nendfu\n\
         command! -nargs=1 ShopOpen call shop#open()\nexport def Close(a: number)\nenddef\n",
        &[
            "variable loaded_shop",
            "function shop#open",
            "function hidden",
            "macro ShopOpen",
            "function Close",
        ],
    );
    assert_symbols(
        "GDScript",
        "class_name Player\nsignal died\nenum State { IDLE }\nconst LIMIT = 3\n@export var speed = 1\nfunc _ready():\n\tvar x = 1\nclass Inner:\n\tfunc run():\n\t\tpass\n",
        &[
            "class Player",
            "event Player.died",
            "enum Player.State",
            "constant Player.LIMIT",
            "variable Player.speed",
            "method Player._ready",
            "class Player.Inner",
            "method Inner.run",
        ],
    );
}

#[test]
fn relatives_of_python_and_javascript() {
    assert_symbols(
        "Cython",
        "cdef class Point:\n    cdef int x\n    cpdef double area(self):\n        pass\ncdef struct Pair:\n    int a\ndef run():\n    pass\ncpdef enum Color:\n    RED\n",
        &["class Point", "method Point.area", "struct Pair", "function run", "enum Color"],
    );
    assert_symbols(
        "Mojo",
        "trait Shape:\n    fn area(self): ...\nalias LIMIT = 3\n",
        &["interface Shape", "method Shape.area", "constant LIMIT"],
    );
    assert_symbols(
        "CoffeeScript",
        "###\nold = -> 1\n###\nclass Animal extends Being\n  move: (meters) ->\n    1\nsquare = (x) -> x * x\n",
        &["class Animal", "method Animal.move", "function square"],
    );
    assert_symbols("Starlark", "def _impl(ctx):\n    pass\n", &["function _impl"]);
}
