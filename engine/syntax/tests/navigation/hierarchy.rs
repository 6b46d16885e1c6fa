//! Implementations, and calls through interfaces.
//!
//! `‹top›` marks a type and `‹member›` one of its members. `‹top+›` and `‹member+›` mark their implementations, and
//! `«call»` a call through the interface, which may run the first implementation of the member.

use aeterna_syntax::navigation::{FileId, Limits, Resolver};

use super::{Mark, load};

const JAVA: &str = "--- a/Shape.java
package a;
public interface ‹top›Shape<T> { int ‹member›area(T scale); int area(); }
--- b/Box.java
package b;
import a.Shape;
class ‹top+›Box implements Shape<Long> {
    public int ‹member+›area(Long scale) { return 1; }
    public int area() { return 0; }
}
class ‹top+›Cube extends Box { public int ‹member+›area(Long scale) { return 2; } }
class Main {
    Object any = new ‹top+›Shape<Long>() { public int ‹member+›area(Long scale) { return 3; } };
    int run(Shape<Long> one, c.Land land) { return one.«call»area(1L) + land.area(1L); }
}
--- c/Land.java
package c;
interface Shape {}
public class Land implements Shape { public int area(Long scale) { return 4; } }
";
const KOTLIN: &str = "--- Shape.kt
interface ‹top›Shape {
    fun ‹member›area(): Int
}
--- Box.kt
open class ‹top+›Box(val side: Int) : Shape {
    override fun ‹member+›area(): Int = side
}
object ‹top+›Dot : Box(0)
fun run(one: Shape): Int = one.«call»area()
";
const C_SHARP: &str = "--- Shape.cs
interface ‹top›IShape { int ‹member›Area(); }
--- Box.cs
class ‹top+›Box : IShape { public int ‹member+›Area() { return 1; } }
struct ‹top+›Dot : IShape { int IShape.‹member+›Area() { return 0; } }
class Main { int Run(IShape one) { return one.«call»Area(); } }
";
const TYPESCRIPT: &str = "--- shape.ts
export interface ‹top›Shape<T> { ‹member›area(): T }
--- box.ts
import { Shape } from './shape'
class ‹top+›Box implements Shape<number> { ‹member+›area() { return 1 } }
class ‹top+›Cube extends Box {}
class Land { area() { return 2 } }
function run(one: Shape<number>) { one.«call»area(); new Land().area() }
";
const RUST: &str = "--- src/lib.rs
mod cube;
pub trait ‹top›Shape { fn ‹member›area(&self) -> u8; }
pub fn run(one: &dyn Shape) -> u8 { one.«call»area() }
--- src/cube.rs
use crate::Shape;
struct Cube;
impl ‹top+›Shape for Cube { fn ‹member+›area(&self) -> u8 { 1 } }
struct Land;
impl Land { fn area(&self) -> u8 { 2 } }
";
const PHP: &str = "--- Shape.php
<?php
interface ‹top›Shape { function ‹member›area(); }
--- Box.php
<?php
class ‹top+›Box implements Shape { function ‹member+›area() { return 1; } }
function run(Shape $one) { return $one->«call»area(); }
";
const PYTHON: &str = "--- shape.py
class ‹top›Shape:
    def ‹member›area(self): pass
--- box.py
import shape
class ‹top+›Box(shape.Shape):
    def ‹member+›area(self): return 1
def run(one: shape.Shape): return one.«call»area()
";
const RUBY: &str = "--- shape.rb
class ‹top›Shape
  def ‹member›area; end
end
--- box.rb
class ‹top+›Box < Shape
  def ‹member+›area; end
end
";
const CPP: &str = "--- shape.hpp
class ‹top›Shape { public: virtual int ‹member›area() = 0; };
--- box.hpp
#include \"shape.hpp\"
class ‹top+›Box : public Shape { public: int area() override; };
--- box.cpp
#include \"box.hpp\"
int Box::‹member+›area() { return 1; }
int run(Shape* one) { return one->«call»area(); }
";
const GO: &str = "--- shape.go
package a
type ‹top›Shape interface { ‹member›Area() int; Grow(by int) }
func run(one Shape, land Land) int { return one.«call»Area() + land.Area() }
--- box.go
package a
type ‹top+›Box struct{}
func (b *Box) ‹member+›Area() int { return 1 }
func (b *Box) Grow(by int) {}
type Land struct{}
func (l Land) Area() int { return 2 }
func (l Land) Grow() {}
";
const SWIFT: &str = "--- Shape.swift
protocol ‹top›Shape {
    func ‹member›area() -> Int
}
--- Box.swift
class ‹top+›Box: Named, Shape {
    func ‹member+›area() -> Int { return 1 }
}
struct Dot {
    func ‹member+›area() -> Int { return 0 }
}
extension Dot: ‹top+›Shape {}
struct Frame<T: Shape> {
    func area() -> Int { return 2 }
}
";
const SCALA: &str = "--- Shape.scala
trait ‹top›Shape { def ‹member›area: Int }
--- Box.scala
class ‹top+›Box(side: Int) extends Named with Shape { def ‹member+›area: Int = side }
object ‹top+›Dot extends Box(0)
class Frame(inner: Shape) { def area: Int = 2 }
";

fn mistakes(case: &str) -> Vec<String> {
    let (memory, marks) = load(case);
    let files = Vec::from_iter(memory.files.iter().map(|file| file.id.clone()));
    let marked = |label: &str| Vec::from_iter(marks.iter().filter(|it| it.label == label));
    let places = |marks: Vec<&Mark>| marks.iter().map(|it| (it.file.clone(), it.start)).collect();
    let mut mistakes = Vec::new();
    let mut compare =
        |what: &str, mut found: Vec<(FileId, u32)>, mut wanted: Vec<(FileId, u32)>| {
            found.sort();
            wanted.sort();
            if found != wanted {
                mistakes.push(format!("{} {what}: {found:?}, expected {wanted:?}", files[0].path));
            }
        };
    let mut resolver =
        Resolver::new(&memory, Limits { time: std::time::Duration::MAX, ..Limits::default() });
    for label in ["top", "member"] {
        let mark = marked(label)[0];
        let target = resolver.definitions(&mark.file, mark.start).unwrap();
        let found = resolver.implementations(&target, &mut |_| files.clone()).unwrap();
        let found = found.into_iter().map(|it| (it.file, it.name.start)).collect();
        compare(label, found, places(marked(&format!("{label}+"))));
    }
    if !marked("call").is_empty() {
        let mark = marked("member+")[0];
        let target = resolver.definitions(&mark.file, mark.start).unwrap();
        let mut calls = Vec::new();
        for file in &files {
            let all = resolver.references(&target, file);
            let mut found = resolver.indirect_references(&target, file);
            found.retain(|name| all.iter().any(|it| it.name == *name && !it.is_definition));
            calls.extend(found.into_iter().map(|name| (file.clone(), name.start)));
        }
        compare("call", calls, places(marked("call")));
    }
    mistakes
}

#[test]
fn implementations_and_their_callers_are_found() {
    let cases = [JAVA, KOTLIN, C_SHARP, TYPESCRIPT, RUST, PHP, PYTHON, RUBY, CPP, GO, SWIFT, SCALA];
    let mistakes = Vec::from_iter(cases.into_iter().flat_map(mistakes));
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n"));
}
