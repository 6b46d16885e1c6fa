//! The derive macro [`SendSync`], which shortens builds.
//!
//! The compiler proves that a type is `Send` or `Sync` by walking all types behind its fields, and repeats that for each
//! handler and future that holds the type. The components of a server have thousands of types behind them. An explicit
//! `impl` ends the walk.

use proc_macro::TokenStream;
use quote::quote;
use syn::{ItemStruct, parse_macro_input};

/// Implements `Send` and `Sync` for a struct without generic parameters, and proves both once for its fields.
///
/// ```
/// #[derive(aeterna_repo_send_sync::SendSync)]
/// struct State(std::sync::Arc<u32>);
/// ```
///
/// A field that lacks either trait is an error:
///
/// ```compile_fail,E0277
/// #[derive(aeterna_repo_send_sync::SendSync)]
/// struct State(std::cell::Cell<u32>);
/// ```
///
/// ```compile_fail,E0277
/// #[derive(aeterna_repo_send_sync::SendSync)]
/// struct State(std::sync::MutexGuard<'static, u32>);
/// ```
#[proc_macro_derive(SendSync)]
pub fn send_sync(item: TokenStream) -> TokenStream {
    let ItemStruct { ident, fields, .. } = parse_macro_input!(item as ItemStruct);
    let types = fields.iter().map(|field| &field.ty);
    // SAFETY: the constant compiles only if each field has both traits, which is the compiler's own rule.
    let expanded = quote! {
        const _: () = {
            const fn is_send_and_sync<T: ::core::marker::Send + ::core::marker::Sync>() {}
            #(is_send_and_sync::<#types>();)*
        };
        #[allow(unsafe_code, reason = "every field is checked above")]
        unsafe impl ::core::marker::Send for #ident {}
        #[allow(unsafe_code, reason = "every field is checked above")]
        unsafe impl ::core::marker::Sync for #ident {}
    };
    expanded.into()
}
