//! Tests for compiled, hardware description and shader languages.

use super::assert_symbols;

#[test]
fn fortran() {
    assert_symbols(
        "Fortran",
        "C     SUBROUTINE COMMENTED (A)\n      SUBROUTINE SOLVEIT (A,B)\n      INTEGER A\n      END\n      DOUBLE PRECISION FUNCTION AREA(X)\n      END\n",
        &["function SOLVEIT", "function AREA"],
    );
    assert_symbols(
        "Fortran Free Form",
        "module shapes ! module old\n  real, parameter :: pi = 3.14\n  type, extends(base) :: circle\n    real :: r\n  contains\n    procedure :: area => circle_area\n  end type\n\
         \x20 interface measure\n    module procedure circle_area\n  end interface\ncontains\n  pure real(8) function circle_area(self)\n  end function circle_area\nend module shapes\n\
         program main\nend program\n",
        &[
            "module shapes",
            "constant shapes.pi",
            "struct shapes.circle",
            "method circle.area",
            "interface shapes.measure",
            "function shapes.circle_area",
            "module main",
        ],
    );
}

#[test]
fn objective_c() {
    assert_symbols(
        "Objective-C",
        "#define LIMIT 3\n@class Other;\n@protocol Drawn <NSObject>\n@end\n@interface Chart : NSObject\n@property (nonatomic, strong) NSString *title;\n- (void)draw;\n@end\n\
         typedef NS_ENUM(NSInteger, Color) {\n  Red,\n};\ntypedef int Size;\nstruct Point {\n  int x;\n};\n\
         @implementation Chart\n- (void)drawChart:(int)a { }\n+ (instancetype)shared\n{\n  [self draw];\n  return nil;\n}\n@end\n\
         static int helper(int a) {\n  return other(a);\n}\nint prototype(int a);\n",
        &[
            "macro LIMIT",
            "interface Drawn",
            "class Chart",
            "property Chart.title",
            "enum Color",
            "enum-member Color.Red",
            "type Size",
            "struct Point",
            "impl Chart",
            "method Chart.drawChart",
            "method Chart.shared",
            "function helper",
        ],
    );
}

#[test]
fn dart_and_groovy() {
    assert_symbols(
        "Dart",
        "const limit = 3;\nfinal String title = 'a';\nabstract class Shape {\n  double area();\n  int get size => 1;\n  Future<void> draw(int a) async {\n    print(a);\n    return other(a);\n  }\n}\n\
         mixin Drawn { }\nenum Color { red }\nextension Twice on int { }\ntypedef Check = bool Function(int);\nvoid main() {\n  var x = 1;\n}\nint twice(int a) => a * 2;\n",
        &[
            "constant limit",
            "variable title",
            "class Shape",
            "property Shape.size",
            "method Shape.draw",
            "trait Drawn",
            "enum Color",
            "type Twice",
            "type Check",
            "function main",
            "function twice",
        ],
    );
    assert_symbols(
        "Groovy",
        "package a.b\nclass Order {\n  def total(int a) {\n    return tax(a)\n  }\n  private static String name() {\n  }\n}\ninterface Sized { }\ntrait Drawn { }\nenum Color { RED }\ntask build { }\n",
        &[
            "class Order",
            "method Order.total",
            "method Order.name",
            "interface Sized",
            "trait Drawn",
            "enum Color",
            "function build",
        ],
    );
    assert_symbols("Gradle", "tasks.register('deploy') { }\n", &["function deploy"]);
    assert_symbols(
        "Apex",
        "public with sharing class Orders {\n    public static void pay(Id id) {\n    }\n}\n",
        &["class Orders", "method Orders.pay"],
    );
}

#[test]
fn systems_languages() {
    assert_symbols(
        "Zig",
        "const std = @import(\"std\");\npub const limit: u32 = 3;\nvar count: u32 = 0;\npub const Point = struct {\n    x: i32,\n    pub fn area(self: Point) i32 {\n        const y = 1;\n    }\n};\n\
         const Color = enum { red };\nconst Any = union(enum) { a: u8 };\nexport fn run() void {}\n",
        &[
            "constant limit",
            "variable count",
            "struct Point",
            "method Point.area",
            "enum Color",
            "union Any",
            "function run",
        ],
    );
    assert_symbols(
        "D",
        "module acme.shop;\nenum limit = 3;\nenum Color { red }\nclass Order {\n  int total(int a) {\n    return tax(a);\n  }\n}\nstruct Point { }\ninterface Sized { }\nunion Any { }\n\
         template Twice(T) { }\nalias Size = int;\nvoid main()\n{\n}\nint prototype(int a);\n",
        &[
            "module acme.shop",
            "constant acme.shop.limit",
            "enum acme.shop.Color",
            "class acme.shop.Order",
            "method Order.total",
            "struct acme.shop.Point",
            "interface acme.shop.Sized",
            "union acme.shop.Any",
            "macro acme.shop.Twice",
            "type acme.shop.Size",
            "function acme.shop.main",
        ],
    );
    assert_symbols(
        "Nim",
        "const limit = 3\nvar count = 0\ntype\n  Point* = object\n    x: int\n  Color = enum\n    red\n  Id = distinct int\n  Sized = concept x\n#[\nproc old() = 1\n]#\n\
         proc area*(p: Point): int =\n  let y = 1\ntemplate twice(a: int) = a\n",
        &[
            "constant limit",
            "variable count",
            "struct Point",
            "enum Color",
            "type Id",
            "interface Sized",
            "function area",
            "macro twice",
        ],
    );
    assert_symbols(
        "Odin",
        "main :: proc() {\n}\nPoint :: struct { }\nColor :: enum { }\nAny :: union { }\nLIMIT :: 3\n",
        &["function main", "struct Point", "enum Color", "union Any", "constant LIMIT"],
    );
    assert_symbols(
        "Vala",
        "namespace Shop {\n  public class Order : Object {\n    public signal void paid (int a);\n    public int total (int a) {\n      return 1;\n    }\n  }\n  public interface Sized { }\n  public struct Point { }\n  enum Color {\n    RED,\n  }\n}\n",
        &[
            "namespace Shop",
            "class Shop.Order",
            "event Order.paid",
            "method Order.total",
            "interface Shop.Sized",
            "struct Shop.Point",
            "enum Shop.Color",
            "enum-member Color.RED",
        ],
    );
}

#[test]
fn crystal_and_solidity() {
    assert_symbols(
        "Crystal",
        "module Shop\n  LIMIT = 3\n  abstract class Order\n    def open?(a)\n    end\n    def self.find\n    end\n  end\n  struct Point\n  end\n  enum Color\n  end\n  alias Id = Int32\n  macro twice(a)\n  end\nend\n",
        &[
            "module Shop",
            "constant Shop.LIMIT",
            "class Shop.Order",
            "method Order.open?",
            "method Order.find",
            "struct Shop.Point",
            "enum Shop.Color",
            "type Shop.Id",
            "macro Shop.twice",
        ],
    );
    assert_symbols(
        "Solidity",
        "interface Sized { }\ncontract Token is Sized {\n    mapping(address => uint) public balances;\n    uint256 constant LIMIT = 3;\n    struct Order { uint id; }\n    enum Color { Red }\n    event Paid(uint a);\n    error Missing();\n\
         \x20   modifier onlyOwner() { _; }\n    function pay(uint a) public {\n        uint b = 1;\n    }\n}\n",
        &[
            "interface Sized",
            "class Token",
            "field Token.balances",
            "field Token.LIMIT",
            "struct Token.Order",
            "enum Token.Color",
            "event Token.Paid",
            "type Token.Missing",
            "method Token.onlyOwner",
            "method Token.pay",
        ],
    );
}

#[test]
fn older_languages() {
    assert_symbols(
        "Visual Basic .NET",
        "' Sub Commented()\nNamespace Acme.Shop\n  Public Class Order\n    Private Const Limit As Integer = 3\n    Public Event Paid()\n    Public Property Total As Integer\n    Public Sub Pay()\n    End Sub\n    Private Shared Function Tax() As Integer\n    End Function\n  End Class\n\
         \x20 Public Structure Point\n  End Structure\n  Interface Sized\n  End Interface\n  Enum Color\n  End Enum\n  Module Tools\n  End Module\nEnd Namespace\n",
        &[
            "namespace Acme.Shop",
            "class Acme.Shop.Order",
            "constant Order.Limit",
            "event Order.Paid",
            "property Order.Total",
            "method Order.Pay",
            "method Order.Tax",
            "struct Acme.Shop.Point",
            "interface Acme.Shop.Sized",
            "enum Acme.Shop.Color",
            "module Acme.Shop.Tools",
        ],
    );
    assert_symbols("VBA", "Property Get Total() As Long\nEnd Property\n", &["property Total"]);
    assert_symbols(
        "Pascal",
        "unit Shop;\ninterface\ntype\n  TOrder = class(TObject)\n    property Total: Integer read FTotal;\n  end;\n  TPoint = record\n  end;\n  ISized = interface\n  end;\n  TColor = (Red, Green);\nimplementation\n\
         { procedure Old; }\nconstructor TOrder.Create;\nbegin\nend;\nprocedure TOrder.Pay(A: Integer);\nbegin\nend;\nfunction Twice(A: Integer): Integer;\nbegin\nend;\nend.\n",
        &[
            "module Shop",
            "class Shop.TOrder",
            "property TOrder.Total",
            "struct Shop.TPoint",
            "interface Shop.ISized",
            "enum Shop.TColor",
            "constructor TOrder.Create",
            "method TOrder.Pay",
            "function Shop.Twice",
        ],
    );
    assert_symbols(
        "Ada",
        "package body Shop is\n   Limit : constant Integer := 3;\n   type Color is (Red, Green);\n   type Point is tagged record\n   end record;\n   subtype Id is Integer;\n   procedure Pay (A : Integer) is\n   begin\n      null;\n   end Pay;\n   task type Worker is\n   end Worker;\nend Shop;\n",
        &[
            "module Shop",
            "constant Shop.Limit",
            "enum Shop.Color",
            "enum-member Color.Red",
            "enum-member Color.Green",
            "struct Shop.Point",
            "type Shop.Id",
            "function Shop.Pay",
            "class Shop.Worker",
        ],
    );
    assert_symbols(
        "COBOL",
        "       IDENTIFICATION DIVISION.\n       PROGRAM-ID. SHOP.\n       DATA DIVISION.\n       WORKING-STORAGE SECTION.\n       01 TOTAL-SUM PIC 9(4).\n      * 01 OLD PIC 9.\n       PROCEDURE DIVISION.\n       MAIN-PART SECTION.\n       PAY-ORDER.\n           ADD 1 TO TOTAL-SUM.\n           GOBACK.\n",
        &[
            "module SHOP",
            "variable SHOP.TOTAL-SUM",
            "function SHOP.MAIN-PART",
            "function SHOP.PAY-ORDER",
        ],
    );
}

#[test]
fn hardware() {
    assert_symbols(
        "Assembly",
        "; old:\n%macro twice 1\n%endmacro\nLIMIT equ 3\n_start:\n    mov eax, 1\n.local:\nmain PROC\n",
        &["macro twice", "constant LIMIT", "function _start", "function main"],
    );
    assert_symbols(
        "Unix Assembly",
        "#define LIMIT 3\n.macro twice a\n.endm\nSYM_FUNC_START(copy_page)\n\tret\n1:\tnop\n",
        &["constant LIMIT", "macro twice", "function copy_page"],
    );
    assert_symbols(
        "VHDL",
        "package tools is\nend package;\nentity counter is\nend entity;\narchitecture rtl of counter is\n  signal count : integer;\n  constant limit : integer := 3;\n  type color is (red);\n  function twice(a : integer) return integer is\n  begin\n  end;\nbegin\n  step : process(clk)\n  end process;\nend;\n",
        &[
            "module tools",
            "class counter",
            "impl counter",
            "variable counter.count",
            "constant counter.limit",
            "type counter.color",
            "method counter.twice",
            "method counter.step",
        ],
    );
    assert_symbols(
        "SystemVerilog",
        "`define LIMIT 3\npackage tools;\n  typedef enum logic [1:0] {\n    RED\n  } color_t;\n  typedef int id_t;\nendpackage\nmodule counter #(\n  parameter int WIDTH = 8\n) (input clk);\n  function automatic logic [3:0] twice(input int a);\n  endfunction\n  task reset;\n  endtask\nendmodule\n\
         class Order extends Base;\nendclass\ninterface bus;\nendinterface\n",
        &[
            "macro LIMIT",
            "module tools",
            "enum-member tools.RED",
            "type tools.color_t",
            "type tools.id_t",
            "module counter",
            "constant counter.WIDTH",
            "function counter.twice",
            "function counter.reset",
            "class Order",
            "interface bus",
        ],
    );
}

#[test]
fn shaders_and_languages_with_keywords() {
    assert_symbols(
        "GLSL",
        "#define LIMIT 3\nuniform mat4 view;\nlayout(location = 0) in vec3 position;\nstruct Light {\n  vec3 color;\n};\nfloat area(vec2 a) {\n  return length(a);\n}\nvoid main()\n{\n}\n",
        &[
            "macro LIMIT",
            "variable view",
            "variable position",
            "struct Light",
            "function area",
            "function main",
        ],
    );
    assert_symbols(
        "HLSL",
        "cbuffer Camera : register(b0) {\n};\nfloat4 main(float4 a : POSITION) : SV_Target {\n}\n",
        &["struct Camera", "function main"],
    );
    assert_symbols(
        "Gleam",
        "pub type Color {\n  Red\n}\npub const limit = 3\npub fn twice(a: Int) -> Int {\n  a * 2\n}\n",
        &["type Color", "constant limit", "function twice"],
    );
    assert_symbols(
        "V",
        "module shop\nstruct Order {\n}\nenum Color {\n}\ninterface Sized {\n}\nfn (o Order) total() int {\n}\nfn main() {\n}\n",
        &[
            "module shop",
            "struct Order",
            "enum Color",
            "interface Sized",
            "function total",
            "function main",
        ],
    );
    assert_symbols(
        "Haxe",
        "class Order {\n  public static function total(a:Int) {\n  }\n}\ntypedef Id = Int;\n",
        &["class Order", "method Order.total", "type Id"],
    );
    assert_symbols(
        "Move",
        "module shop::orders {\n    public entry fun pay(a: u64) {\n    }\n}\n",
        &["module shop::orders", "function shop::orders.pay"],
    );
}
