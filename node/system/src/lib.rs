pub mod bars;
mod console;
pub mod folders;
