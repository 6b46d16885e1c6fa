//! Makes a staging copy from the backups while the cluster runs, first with the mistakes that would stop the cluster.

use std::path::Path;

use aeterna_testkit::cluster::node_settings;
use anyhow::{Context, Result, ensure};

use super::{Drill, SIZE, contents};
use crate::children;
use crate::cluster::node::{Launch, Node};

const BUCKET: &str = "staging";
const RECOVER: [&str; 3] = ["cluster", "recover", "--yes"];

impl Drill {
    pub(super) fn copy_beside(&mut self, program: &Path) -> Result<()> {
        let archived = self.contents.archive_another(&self.world)?;
        self.database.back_up()?;
        self.world.uploaded()?;
        self.bucket.back_up()?;

        let (postgres, s3) = self.world.servers().context("the cluster has no servers")?;
        let copy = postgres.start_copy(|data| self.database.restore_copy(data))?;
        s3.make_bucket(BUCKET)?;
        self.bucket.restore_into(BUCKET)?;

        let own_database = ("DATABASE_URL", copy.url().to_owned());
        let own_bucket = ("COLD_STORAGE_BUCKET", BUCKET.to_owned());
        let mut original = s3.environment().to_vec();
        original.push(("DATABASE_URL", postgres.url().to_owned()));

        let mut node = Node::new(1, &self.folder.join("staging"))?;
        let settings =
            node_settings(&node.name, node.gossip(), &[node.gossip()], SIZE.shards as usize);
        let key = format!("credentials.key_file={}", self.world.key_file().display());
        let settings = [settings, vec![key]].concat();
        for (own, shared) in [(&own_database, "cold storage"), (&own_bucket, "database")] {
            let environment = [original.as_slice(), std::slice::from_ref(own)].concat();
            let launch = Launch { binary: program, settings: &settings, environment: &environment };
            let output = node.command(&launch, &RECOVER).output()?;
            let error = String::from_utf8_lossy(&output.stderr);
            ensure!(
                !output.status.success() && error.contains(&format!("use this {shared}")),
                "a recovery with the cluster's {shared} was not refused: {error}"
            );
        }
        let environment = [original, vec![own_database, own_bucket]].concat();
        let launch = Launch { binary: program, settings: &settings, environment: &environment };
        children::output(&mut node.command(&launch, &RECOVER))?;
        node.start(&launch)?;
        self.contents.search_on(&node)?;
        contents::remove(node.client(), &archived)?;

        self.contents.check(&self.world)?;
        self.contents.restore_archived(&self.world, &archived)?;
        self.world.uploaded()?;
        self.world.green(0)?;
        let status = self.world.nodes[0].status()?;
        let is_first_group =
            status["mapVersion"].as_u64().is_some_and(|version| version >> 32 == 0);
        let nodes = status["nodes"].as_array().map(Vec::len);
        ensure!(
            is_first_group && nodes == Some(SIZE.nodes),
            "the cluster has noticed its copy: {status}"
        );
        node.terminate()
    }
}
