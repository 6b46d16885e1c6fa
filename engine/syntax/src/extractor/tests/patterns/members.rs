//! Tests for members of types, several names in a line, and declarations that span lines.

use super::assert_symbols;

#[test]
fn constructors_and_fields_of_functional_languages() {
    assert_symbols(
        "Haskell",
        "module Shop where\ndata Color = Red | Green Int\ndata Order a\n  = Order { orderId :: Int }\n  | forall b. Empty b\n  deriving (Show, Eq)\n\
         newtype Id = Id { unId :: Int }\ntype Name = Maybe String\ndata Tree a where\n  Leaf :: Tree a\n",
        &[
            "module Shop",
            "type Shop.Color",
            "enum-member Color.Red",
            "enum-member Color.Green",
            "type Shop.Order",
            "enum-member Order.Order",
            "field Order.orderId",
            "enum-member Order.Empty",
            "type Shop.Id",
            "enum-member Id.Id",
            "field Id.unId",
            "type Shop.Name",
            "type Shop.Tree",
            "enum-member Tree.Leaf",
        ],
    );
    assert_symbols(
        "Elm",
        "module Main exposing (main)\ntype Msg\n  = Opened Int\n  | Closed\ntype Step = First | Last\nfind step =\n  case step of\n    First -> Closed\n",
        &[
            "module Main",
            "type Main.Msg",
            "enum-member Msg.Opened",
            "enum-member Msg.Closed",
            "type Main.Step",
            "enum-member Step.First",
            "enum-member Step.Last",
            "function Main.find",
        ],
    );
    assert_symbols(
        "OCaml",
        "type color = Red | Green of int\ntype shape =\n  | Round\n  | Square of { side : int }\ntype order =\n  { id : int\n  ; mutable total : int\n  }\ntype id = Order.t\n\
         let name = function\n  | Red -> 1\n  | Green _ -> 2\nval find : int -> order\n",
        &[
            "type color",
            "enum-member color.Red",
            "enum-member color.Green",
            "type shape",
            "enum-member shape.Round",
            "enum-member shape.Square",
            "type order",
            "field order.id",
            "field order.total",
            "type id",
            "function name",
            "function find",
        ],
    );
    assert_symbols(
        "Standard ML",
        "signature QUEUE = sig\n  eqtype id\n  val push : int -> int\nend\ndatatype 'a tree = Leaf | Node of 'a\nfun ('a, 'b) swap (x, y) = (y, x)\n",
        &[
            "interface QUEUE",
            "type QUEUE.id",
            "method QUEUE.push",
            "type tree",
            "enum-member tree.Leaf",
            "enum-member tree.Node",
            "function swap",
        ],
    );
}

#[test]
fn members_of_other_types() {
    assert_symbols(
        "Haxe",
        "class Order {\n  public var total(default, null):Int;\n  static inline var LIMIT = 3;\n  function pay() {\n    var local = 1;\n  }\n}\nenum abstract Color(Int) {\n  var RED = 1;\n}\n",
        &[
            "class Order",
            "field Order.total",
            "field Order.LIMIT",
            "method Order.pay",
            "type Color",
            "field Color.RED",
        ],
    );
    assert_symbols(
        "Thrift",
        "enum Role {\n  GUEST = 1;\n  OWNER\n}\nstruct User {\n  1: optional bool open = true;\n}\n",
        &[
            "enum Role",
            "enum-member Role.GUEST",
            "enum-member Role.OWNER",
            "struct User",
            "field User.open",
        ],
    );
    assert_symbols(
        "VHDL",
        "package tools is\n  type order_t is record\n    id, total : natural;\n  end record;\n  signal a, b : std_logic := f(x, y);\nend package;\n",
        &[
            "module tools",
            "struct tools.order_t",
            "field order_t.id",
            "field order_t.total",
            "variable tools.a",
            "variable tools.b",
        ],
    );
    assert_symbols(
        "SystemVerilog",
        "package tools;\n  typedef enum logic [1:0] {\n    RED = 2'b01,\n    GREEN = 2'b10\n  } color_t;\n  enum {\n    FIRST, SECOND\n    , LAST\n  } step;\n  always_comb\n    step\n  covergroup colors;\n  endgroup\nendpackage\n",
        &[
            "module tools",
            "enum-member tools.RED",
            "enum-member tools.GREEN",
            "type tools.color_t",
            "enum-member tools.FIRST",
            "enum-member tools.SECOND",
            "enum-member tools.LAST",
            "type tools.step",
            "class tools.colors",
        ],
    );
    assert_symbols(
        "D",
        "enum Color {\n  red,\n  green = 2\n}\nclass Order {\n  private int total = 3;\n  this(int id) { }\n  int find(int id, int most = 3)\n  {\n    static if (a == b)\n      pay(a, b);\n  }\n  @property const(Id) id() const { }\n  void each(scope void delegate(int) act) { }\n}\n",
        &[
            "enum Color",
            "enum-member Color.red",
            "enum-member Color.green",
            "class Order",
            "field Order.total",
            "constructor Order.this",
            "method Order.find",
            "method Order.id",
            "method Order.each",
        ],
    );
    assert_symbols(
        "Objective-C",
        "typedef void (^Finished)(int code);\ntypedef NS_ENUM(NSInteger, Step) {\n  StepFirst = 1,\n  StepLast\n};\n",
        &["type Finished", "enum Step", "enum-member Step.StepFirst", "enum-member Step.StepLast"],
    );
}

#[test]
fn heads_and_names_that_are_unusual() {
    assert_symbols(
        "Julia",
        "find(orders::Vector{Int};\n     most::Int = 3) = 1\nBase.@propagate_inbounds get(a::Of{typeof(f(x))}) = 1\nfind(1,\n",
        &["function find", "function get"],
    );
    assert_symbols(
        "Elixir",
        "defmodule Shop do\n  @callback pay(id :: integer) :: :ok\n  def pay(id), do: id\nend\n",
        &["module Shop", "method Shop.pay", "function Shop.pay"],
    );
    assert_symbols(
        "Ada",
        "package Shop is\n   Missing : exception;\n   type Order is record\n      Id, Total : Natural := 0;\n   end record;\n   First, Last : aliased Order;\n\
         \x20  procedure Pay (A : Order) is\n      Local : Natural;\n   begin\nend Shop;\n",
        &[
            "module Shop",
            "type Shop.Missing",
            "struct Shop.Order",
            "field Order.Id",
            "field Order.Total",
            "variable Shop.First",
            "variable Shop.Last",
            "function Shop.Pay",
        ],
    );
    assert_symbols(
        "Makefile",
        "ifdef LARGE\n  LIMIT ?= 3\nelse\n\texport LIMIT = 1\nendif\nall:\n\tLOCAL=1 make\n",
        &["variable LIMIT", "function all"],
    );
    assert_symbols("Tcl", "proc shop/open! {a} { }\n", &["function shop/open!"]);
    assert_symbols(
        "PLpgSQL",
        "CREATE FUNCTION @extschema@.pay(id int)\n",
        &["impl @extschema@", "method @extschema@.pay"],
    );
    // Emacs Lisp lacks the `#| … |#` comments of Common Lisp.
    assert_symbols(
        "Emacs Lisp",
        "(defvar shop-open \"a #| b\")\n(defun shop-pay () (re-search \"#|\"))\n(defun shop-close () \"|#\")\n",
        &["variable shop-open", "function shop-pay", "function shop-close"],
    );
    assert_symbols(
        "Unix Assembly",
        ".text\n    copy_page:\n    self: j self\n1:  nop\n",
        &["function copy_page", "function self"],
    );
}
