//! Reads package manifests and lock files.
