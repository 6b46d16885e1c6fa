//! Tests for functional and logic languages, Lisps and proof assistants.

use super::assert_symbols;

#[test]
fn beam() {
    assert_symbols(
        "Elixir",
        "defmodule Shop.Order do\n  @moduledoc \"\"\"\n  def commented do\n  \"\"\"\n  @type t :: map\n  def total(0), do: 0\n  def total(n), do: n\n\
         \x20 defp open?(a) do\n    a\n  end\n  defmacro twice(a), do: a\nend\ndefprotocol Sized do\n  def size(a)\nend\n\
         defimpl Sized, for: Map do\nend\n",
        &[
            "module Shop.Order",
            "type Shop.Order.t",
            "function Shop.Order.total",
            "function Shop.Order.open?",
            "macro Shop.Order.twice",
            "interface Sized",
            "method Sized.size",
            "impl Sized",
        ],
    );
    assert_symbols(
        "Erlang",
        "-module(shop).\n-export([open/1]).\n-define(LIMIT, 3).\n-record(order, {id}).\n-type id() :: integer().\n\
         open(0) ->\n    close(0);\nopen(N) when N > 0 ->\n    N.\n% closed() ->\n",
        &[
            "module shop",
            "macro shop.LIMIT",
            "struct shop.order",
            "type shop.id",
            "function shop.open",
        ],
    );
}

#[test]
fn haskell_and_its_relatives() {
    assert_symbols(
        "Haskell",
        "{- old :: Int -}\nmodule Shop.Order (total) where\nimport Data.List\ndata Order = Order\n  { orderId :: Int\n  , items :: [Int]\n  }\n\
         newtype Id = Id Int\nclass (Eq a) => Sized a where\n  size :: a -> Int\ninstance Sized Order where\n  size = length . items\n\
         total :: Order -> Int\ntotal (Order _ []) = 0\ntotal o = go 1\n  where go x = x\nmain = print 1\n",
        &[
            "module Shop.Order",
            "type Shop.Order.Order",
            "enum-member Order.Order",
            "field Order.orderId",
            "field Order.items",
            "type Shop.Order.Id",
            "enum-member Id.Id",
            "class Shop.Order.Sized",
            "method Sized.size",
            "function Shop.Order.total",
            "function Shop.Order.main",
        ],
    );
    assert_symbols(
        "Elm",
        "module Main exposing (main)\ntype alias Model = Int\ntype Msg = Add\nupdate : Msg -> Model\nupdate msg =\n  1\n",
        &[
            "module Main",
            "struct Main.Model",
            "type Main.Msg",
            "enum-member Msg.Add",
            "function Main.update",
        ],
    );
    assert_symbols(
        "PureScript",
        "module Main where\nmain :: Int\nmain = 1\n",
        &["module Main", "function Main.main"],
    );
}

#[test]
fn ml() {
    assert_symbols(
        "OCaml",
        "(* let old = 1 *)\nmodule type Sized = sig\nend\nmodule Shop = struct\n  type order = { id : int }\n  let total o = o.id\nend\n\
         exception Missing\nlet limit = 3\nlet rec find x = function [] -> x | _ -> x\nand other y = y\nlet twice = fun x -> x\n\
         class account = object\n  method pay = 1\nend\nexternal now : unit -> float = \"now\"\n",
        &[
            "interface Sized",
            "module Shop",
            "type Shop.order",
            "field order.id",
            "function Shop.total",
            "type Missing",
            "constant limit",
            "function find",
            "function other",
            "function twice",
            "class account",
            "method account.pay",
            "function now",
        ],
    );
    assert_symbols(
        "F#",
        "namespace Acme.Shop\nmodule Orders =\n  let total x = x + 1\ntype Shape =\n  | Circle of float\n  | Square\n  member this.Area = 1\n",
        &[
            "namespace Acme.Shop",
            "module Acme.Shop.Orders",
            "function Orders.total",
            "type Acme.Shop.Shape",
            "enum-member Shape.Circle",
            "enum-member Shape.Square",
            "method Shape.Area",
        ],
    );
    assert_symbols(
        "F#",
        "let limit = 3\nlet twice x = x * 2\n",
        &["constant limit", "function twice"],
    );
    assert_symbols(
        "Standard ML",
        "signature SIZED = sig end\nstructure Shop = struct\n  fun total 0 = 0\n    | total n = n\nend\ndatatype color = Red\nval limit = 3\n",
        &[
            "interface SIZED",
            "module Shop",
            "function Shop.total",
            "type color",
            "enum-member color.Red",
            "constant limit",
        ],
    );
}

#[test]
fn lisps() {
    assert_symbols(
        "Clojure",
        "(ns acme.shop\n  (:require [a.b]))\n; (defn old [])\n(def limit 3)\n(defn- ^:private total [x]\n  (let [y 1] y))\n(defmacro twice [x])\n\
         (defprotocol Sized\n  (size [x]))\n(defrecord Order [id])\n(defmulti area :kind)\n",
        &[
            "namespace acme.shop",
            "variable acme.shop.limit",
            "function acme.shop.total",
            "macro acme.shop.twice",
            "interface acme.shop.Sized",
            "class acme.shop.Order",
            "function acme.shop.area",
        ],
    );
    assert_symbols(
        "Common Lisp",
        "(defpackage :shop)\n(DEFUN total (x) x)\n(defmacro twice (x) x)\n(defclass order () ())\n(defstruct (point (:copier nil)) x)\n\
         (defvar *limit* 3)\n(defconstant +most+ 4)\n#|\n(defun old ())\n|#\n",
        &[
            "module shop",
            "function total",
            "macro twice",
            "class order",
            "struct point",
            "variable *limit*",
            "constant +most+",
        ],
    );
    assert_symbols(
        "Emacs Lisp",
        "(defun shop-open (a) a)\n(cl-defun shop-close (a) a)\n(defcustom shop-limit 3 \"Doc.\")\n(define-minor-mode shop-mode \"Doc.\")\n(defconst shop-most 4)\n",
        &[
            "function shop-open",
            "function shop-close",
            "variable shop-limit",
            "function shop-mode",
            "constant shop-most",
        ],
    );
    assert_symbols(
        "Scheme",
        "(define limit 3)\n(define (total x) x)\n(define twice (lambda (x) x))\n(define-syntax while* 1)\n(define-record-type point 1)\n",
        &["variable limit", "function total", "function twice", "macro while*", "struct point"],
    );
    assert_symbols(
        "Racket",
        "(struct point (x y))\n(define ((add x) y) x)\n",
        &["struct point", "function add"],
    );
}

#[test]
fn logic_and_configuration() {
    assert_symbols(
        "Nix",
        "{ pkgs }:\n{\n  limit = 3;\n  twice = x: x * 2;\n  build = { name, ... }@args: name;\n  set = {\n    inner = 1;\n  };\n}\n",
        &["variable limit", "function twice", "function build", "variable set"],
    );
    assert_symbols(
        "Prolog",
        ":- module(family, [parent/2]).\nparent(a, b).\nparent(b, c).\ngrand(X, Z) :-\n    parent(X, Y).\n% old(X) :- a.\n",
        &["module family", "function family.parent", "function family.grand"],
    );
    assert_symbols(
        "Lean",
        "structure Point where\n  x : Nat\ninductive Color\nclass Sized (a : Type)\n@[simp] theorem add_zero (n : Nat) : n = n := rfl\nnoncomputable def twice := 1\n",
        &["struct Point", "type Color", "class Sized", "function add_zero", "function twice"],
    );
    assert_symbols(
        "Rocq Prover",
        "Module Shop.\nInductive color := red.\nRecord point := { x : nat }.\nClass Sized (a : Type).\nLemma add_zero : 1 = 1.\nModule Type Sig.\n",
        &[
            "module Shop",
            "type color",
            "struct point",
            "class Sized",
            "function add_zero",
            "interface Sig",
        ],
    );
}
