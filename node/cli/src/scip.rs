//! `aeterna scip`: uploads, lists and deletes the SCIP indexes of a repository.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::Path;
use std::time::Duration;

use aeterna_node_api::navigation::{
    GZIP_MAGIC, MAX_UPLOAD_BYTES, ScipUpload, ScipUploaded, ScipUploads, ZSTD_MAGIC,
};
use bytes::Bytes;
use reqwest::Method;
use reqwest::header::CONTENT_TYPE;

use super::client::{Client, ClientError};
use super::navigation_args::{RepositoryArgs, ScipArgs, ScipCommand};
use super::output::print_json;
use super::terminal::{print_table, printable};
use super::{CommandError, Exit};

const COMPRESSION_LEVEL: i32 = 6;
/// Attempts while the server is busy with other uploads, and the pause between them.
const ATTEMPTS: u32 = 30;
const PAUSE: Duration = Duration::from_secs(2);

pub(crate) async fn run(args: &ScipArgs) -> Result<Exit, CommandError> {
    match &args.command {
        ScipCommand::Upload { file, commit, root, of, json } => {
            let uploaded = upload(of, compressed(file)?, commit, root.as_deref()).await?;
            if *json { print_json(&uploaded)? } else { print_uploaded(&uploaded)? }
        }
        ScipCommand::List { of, json } => {
            let client = Client::new(&of.server.server)?;
            let list: ScipUploads = client.get(&["repos", &of.repo, "scip"], &[]).await?;
            if *json { print_json(&list)? } else { print_list(list.uploads)? }
        }
        ScipCommand::Delete { id, of } => {
            Client::new(&of.server.server)?.delete(&["repos", &of.repo, "scip", id]).await?;
            writeln!(io::stdout(), "deleted {}", printable(id.as_bytes()))?;
        }
    }
    Ok(Exit::Success)
}

fn compress(mut index: impl BufRead) -> io::Result<Vec<u8>> {
    let start = index.fill_buf()?;
    if !start.starts_with(&GZIP_MAGIC) && !start.starts_with(&ZSTD_MAGIC) {
        return zstd::encode_all(index, COMPRESSION_LEVEL);
    }
    let mut body = Vec::new();
    index.take(MAX_UPLOAD_BYTES as u64 + 1).read_to_end(&mut body)?;
    Ok(body)
}

fn compressed(path: &Path) -> Result<Bytes, CommandError> {
    let shown = path.display();
    let body = File::open(path)
        .and_then(|file| compress(BufReader::new(file)))
        .map_err(|error| CommandError::Other(format!("cannot read {shown}: {error}")))?;
    if body.len() > MAX_UPLOAD_BYTES {
        return Err(CommandError::Other(format!(
            "{shown} has more than {} MiB after compression; index parts of the repository, and \
             upload each with --root",
            MAX_UPLOAD_BYTES >> 20
        )));
    }
    Ok(body.into())
}

async fn upload(
    of: &RepositoryArgs,
    body: Bytes,
    commit: &str,
    root: Option<&str>,
) -> Result<ScipUploaded, ClientError> {
    let client = Client::new(&of.server.server)?;
    let mut attempts = 1;
    loop {
        let request = client
            .api(Method::POST, &["repos", &of.repo, "scip"])
            .query(&[("commit", commit), ("root", root.unwrap_or_default())])
            .header(CONTENT_TYPE, "application/octet-stream");
        match client.json(request.body(body.clone())).await {
            Err(ClientError::Problem(problem)) if problem.status == 429 && attempts < ATTEMPTS => {
                attempts += 1;
                tokio::time::sleep(PAUSE).await;
            }
            answer => return answer,
        }
    }
}

fn print_uploaded(uploaded: &ScipUploaded) -> io::Result<()> {
    let ScipUpload { id, commit, files, .. } = &uploaded.upload;
    let noun = if *files == 1 { "file" } else { "files" };
    writeln!(io::stdout(), "uploaded {id}: {files} {noun} of commit {commit}")?;
    if uploaded.skipped_files > 0 {
        eprintln!(
            "warning: skipped files that the commit lacks, that differ from it, or that are too \
             large ({}): {}",
            uploaded.skipped_files,
            printable(uploaded.skipped_paths.join(", ").as_bytes())
        );
    }
    Ok(())
}

fn print_list(uploads: Vec<ScipUpload>) -> io::Result<()> {
    let row = |one: ScipUpload| {
        let root = if one.root.is_empty() { ".".to_owned() } else { one.root };
        let commit = one.commit.chars().take(12).collect();
        let size = indicatif::HumanBytes(one.stored_bytes).to_string();
        [one.id, commit, root, one.indexer, one.files.to_string(), size, one.created_at]
    };
    let heading = ["ID", "COMMIT", "ROOT", "INDEXER", "FILES", "SIZE", "UPLOADED"];
    print_table(heading, uploads.into_iter().map(row).collect())
}
