mod advice;
pub mod answer;
pub mod body;
pub mod execute;
pub mod first_pages;
pub mod gather;
mod mixed;
pub mod related;
pub mod request;
pub mod restricted;
mod routes;
pub mod saved;
pub mod sink;
mod slots;
pub mod state;
mod stream;

pub use self::routes::routes;
