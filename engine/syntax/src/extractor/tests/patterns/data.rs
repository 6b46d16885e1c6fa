//! Tests for database, interface definition, build and configuration languages.

use super::assert_symbols;

#[test]
fn sql() {
    assert_symbols(
        "SQL",
        r#"
-- CREATE TABLE commented (a int);
/*
CREATE TABLE commented (a int);
*/
CREATE SCHEMA shop;
CREATE TABLE IF NOT EXISTS shop.orders (
  id int
);
create unlogged table "Items" (id int);
CREATE OR REPLACE VIEW `open_orders` AS SELECT 1;
CREATE MATERIALIZED VIEW totals AS SELECT 1;
CREATE UNIQUE INDEX CONCURRENTLY IF NOT EXISTS orders_by_id ON shop.orders (id);
CREATE FUNCTION add_tax() RETURNS int AS $$ SELECT 1 $$ LANGUAGE sql;
CREATE TYPE color AS ENUM ('red');
CREATE TRIGGER touch BEFORE UPDATE ON shop.orders;
INSERT INTO notes VALUES ('CREATE TABLE quoted');
"#,
        &[
            "namespace shop",
            "struct shop.orders",
            "struct Items",
            "type open_orders",
            "type totals",
            "variable orders_by_id",
            "function add_tax",
            "type color",
            "function touch",
        ],
    );
    assert_symbols(
        "TSQL",
        "CREATE PROCEDURE [dbo].[GetUser] @Id int AS SELECT 1\n",
        &["impl dbo", "method dbo.GetUser"],
    );
    assert_symbols(
        "PLSQL",
        "CREATE OR REPLACE PACKAGE BODY bank AS\n  PROCEDURE pay (a NUMBER) IS\n  BEGIN\n    NULL;\n  END;\nEND;\n",
        &["module bank", "function bank.pay"],
    );
}

#[test]
fn interfaces() {
    assert_symbols(
        "Protocol Buffer",
        r#"
message Order {
  string name = 1;
  map<string, int32> counts = 2;
  enum State {
    OPEN = 0;
  }
  oneof payment {
    bool cash = 3;
  }
}
service Orders {
  rpc Place(Order) returns (Order);
}
"#,
        &[
            "struct Order",
            "field Order.name",
            "field Order.counts",
            "enum Order.State",
            "enum-member State.OPEN",
            "union Order.payment",
            "field payment.cash",
            "interface Orders",
            "method Orders.Place",
        ],
    );
    assert_symbols(
        "GraphQL",
        "\"\"\"\ntype Quoted\n\"\"\"\ntype User implements Node {\n  name(short: Boolean): String!\n}\n\
         interface Node {\n  id: ID!\n}\nenum Role {\n  ADMIN\n}\nunion Any = User\ninput NewUser {\n  name: String\n}\n\
         scalar Date\nquery allUsers {\n  users { name }\n}\ndirective @old on FIELD\n",
        &[
            "class User",
            "field User.name",
            "interface Node",
            "field Node.id",
            "enum Role",
            "enum-member Role.ADMIN",
            "union Any",
            "struct NewUser",
            "field NewUser.name",
            "type Date",
            "function allUsers",
            "function old",
        ],
    );
    assert_symbols(
        "Thrift",
        "typedef i32 Id\nconst i32 LIMIT = 3\nstruct User {\n  1: required string name,\n}\nexception Missing {}\n\
         enum Role { A }\nunion Any { }\nservice Users {\n  User find(1: Id id),\n}\n",
        &[
            "type Id",
            "constant LIMIT",
            "struct User",
            "field User.name",
            "class Missing",
            "enum Role",
            "union Any",
            "interface Users",
            "method Users.find",
        ],
    );
    assert_symbols(
        "WebIDL",
        "interface Node {\n  undefined remove(Node child);\n};\ndictionary Options {};\nenum Mode { \"a\" };\n\
         namespace console {};\ntypedef unsigned long Size;\n",
        &[
            "interface Node",
            "method Node.remove",
            "struct Options",
            "enum Mode",
            "namespace console",
            "type Size",
        ],
    );
}

#[test]
fn infrastructure() {
    assert_symbols(
        "HCL",
        "resource \"aws_instance\" \"web\" {\n  ami = 1\n}\ndata \"aws_ami\" \"ubuntu\" {}\nmodule \"network\" {}\n\
         variable \"region\" {}\noutput \"address\" {}\nprovider \"aws\" {}\n",
        &[
            "impl aws_instance",
            "class aws_instance.web",
            "impl aws_ami",
            "class aws_ami.ubuntu",
            "module network",
            "variable region",
            "variable address",
            "namespace aws",
        ],
    );
    assert_symbols(
        "Bicep",
        "param location string\nvar size = 3\nresource store 'Microsoft.Storage/a@1' = {}\nmodule net './n.bicep' = {}\n\
         func twice(a int) int => a * 2\ntype kind = 'a'\n",
        &[
            "variable location",
            "variable size",
            "class store",
            "module net",
            "function twice",
            "type kind",
        ],
    );
    assert_symbols(
        "Dockerfile",
        "ARG VERSION=1\nFROM rust:${VERSION} AS builder\nENV HOME=/\nFROM scratch\n",
        &["variable VERSION", "class builder", "variable HOME"],
    );
    assert_symbols(
        "Puppet",
        "class apache::server {\n}\ndefine apache::host() {\n}\nfunction apache::port() {\n}\n",
        &["class apache::server", "type apache::host", "function apache::port"],
    );
}

#[test]
fn builds() {
    assert_symbols(
        "Makefile",
        "# all: commented\nCFLAGS := -O2\nexport PATH ?= /bin\ndefine recipe\nendef\n.PHONY: all\nall: main.o\n\tcc -o all\n\
         build/%.o: %.c\n\tcc\ninstall::\n",
        &[
            "variable CFLAGS",
            "variable PATH",
            "macro recipe",
            "function all",
            "function build/%.o",
            "function install",
        ],
    );
    assert_symbols(
        "Just",
        "version := \"1\"\nbuild target='all': check\n    cargo build\n@check:\n    true\n",
        &["variable version", "function build", "function check"],
    );
    assert_symbols(
        "CMake",
        "project(shop)\nset(SOURCES a.c)\nfunction(add_part name)\nendfunction()\nMACRO(old)\nENDMACRO()\n\
         add_executable(shopd ${SOURCES})\n#[[\nfunction(commented)\n]]\n",
        &["module shop", "variable SOURCES", "function add_part", "macro old", "class shopd"],
    );
}
