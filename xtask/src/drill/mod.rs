//! `cargo xtask drill`: destroys the database, the bucket or both of a cluster, and restores them from backups as
//! `docs/recovery.md` describes.

mod bucket;
mod contents;
mod database;
mod rehearsal;
mod staging;

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use self::bucket::BucketBackups;
use self::contents::Contents;
use self::database::DatabaseBackups;
use self::rehearsal::Rehearsal;
use crate::cluster::world::{Backing, Size, World};
use crate::postgres::Postgres;
use crate::s3::S3;
use crate::servers::Folder;
use crate::{build, children, paths};

const FOLDER_PREFIX: &str = "aeterna-drill-";
/// Gives every node some shards, and copies of other nodes' shards.
const SIZE: Size = Size { nodes: 3, shards: 12, replicas: 2 };
/// Pause before and after the accidental removal, so that the restore point is unambiguous.
const PAUSE: Duration = Duration::from_secs(2);

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The `aeterna` binary to test, such as a release; default: a build of this tree
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

struct Drill {
    // Fields are dropped in order, and the nodes and servers have to stop before their folder is deleted.
    world: World,
    contents: Contents,
    database: DatabaseBackups,
    bucket: BucketBackups,
    folder: Folder,
}

struct Outcome {
    /// Time until searches were complete again.
    recovery: Duration,
    /// Description of permanently lost data.
    lost: String,
}

/// One scenario: destroys a store, restores it, and checks the cluster's content.
type Scenario = fn(&mut Drill) -> Result<Outcome>;

pub(crate) fn run(options: &Options) -> Result<()> {
    let root = paths::workspace()?;
    let program = match &options.program {
        Some(program) => program.canonicalize().context("the program of --program")?,
        None => build::aeterna(&root)?,
    };
    let section = children::section("a cluster with backups");
    let folder = Folder::new(FOLDER_PREFIX)?;
    let mut database = DatabaseBackups::new(folder.join("database"))?;
    let s3 = S3::start()?;
    let bucket = BucketBackups::new(&root, &folder.join("bucket"), &s3)?;
    let backing = Backing::Servers(Box::new((database.start_postgres()?, s3)));
    let world = World::start(&program, &folder.join("cluster"), backing, SIZE)?;
    let contents = Contents::fill(&world, folder.join("repositories"))?;
    section.done();

    let section = children::section("the scheduled restore drill");
    let key = world.key_file();
    let rehearsal = Rehearsal::new(&root, folder.join("rehearsal"), &program, &key)?;
    database.back_up()?;
    world.uploaded()?;
    bucket.back_up()?;
    println!("{}", rehearsal.run(&world.nodes[0], &bucket, &database)?);
    section.done();

    let mut drill = Drill { world, contents, database, bucket, folder };
    let section = children::section("a staging copy beside the running cluster");
    drill.copy_beside(&program)?;
    section.done();

    let losses: [(&str, Scenario); 4] = [
        ("database", Drill::lose_database),
        ("bucket", Drill::lose_bucket),
        ("repository removed by mistake", Drill::remove_by_mistake),
        ("database, bucket, nodes and git remotes", Drill::lose_everything),
    ];
    let mut outcomes = Vec::new();
    for (loss, lose) in losses {
        let section = children::section(&format!("lost: {loss}"));
        outcomes.push((loss, lose(&mut drill)?));
        section.done();
    }
    println!("\n{:<42}{:<16}lost for good", "loss", "recovery time");
    for (loss, Outcome { recovery, lost }) in outcomes {
        println!("{loss:<42}{:<16}{lost}", children::seconds(recovery));
    }
    drill.world.end()
}

impl Drill {
    /// Searches continue while the database is restored. Afterwards, the nodes are restarted one after another.
    fn lose_database(&mut self) -> Result<Outcome> {
        self.database.back_up()?;
        let added = self.contents.add(&self.world)?;
        let lost_at = Instant::now();
        let postgres = self.postgres()?;
        postgres.crash()?;
        database::lose(&postgres.data())?;
        self.contents.search(&self.world)?;

        self.database.restore()?;
        self.postgres()?.revive()?;
        for place in 0..SIZE.nodes {
            self.world.nodes[place].shut_down()?;
            self.world.start_node(place)?;
            self.world.settled(place)?;
        }
        self.contents.check(&self.world)?;
        let recovery = lost_at.elapsed();
        Ok(Outcome { recovery, lost: added.lost(&self.world, lost_at)? })
    }

    fn lose_bucket(&mut self) -> Result<Outcome> {
        let archived = self.contents.archive_another(&self.world)?;
        self.bucket.back_up()?;
        let added = self.contents.add(&self.world)?;
        let lost_at = Instant::now();
        self.s3()?.empty_bucket()?;
        self.contents.search(&self.world)?;

        self.world.stop_all()?;
        // Running nodes have written to the bucket since the loss.
        self.s3()?.empty_bucket()?;
        self.bucket.restore()?;
        self.world.start_all()?;
        self.contents.check(&self.world)?;
        let recovery = lost_at.elapsed();
        self.contents.restore_archived(&self.world, &archived)?;
        self.world.uploaded()?;
        self.world.run_on_stopped(0, &["storage", "verify"])?;
        Ok(Outcome { recovery, lost: added.lost(&self.world, lost_at)? })
    }

    /// Removes a repository and deletes its git remote, so that only the backups can bring it back.
    fn remove_by_mistake(&mut self) -> Result<Outcome> {
        self.database.back_up()?;
        self.bucket.back_up()?;
        std::thread::sleep(PAUSE);
        // pgBackRest only accepts whole seconds.
        let before = OffsetDateTime::now_utc().replace_nanosecond(0)?.format(&Rfc3339)?;
        let before = before.replace('T', " ").replace('Z', "+00");
        std::thread::sleep(PAUSE);
        self.contents.remove_one(&self.world)?;
        let lost_at = Instant::now();

        self.world.stop_all()?;
        self.postgres()?.stop()?;
        self.database.restore_to(&before)?;
        self.postgres()?.revive()?;
        self.bucket.restore()?;
        self.world.start_all()?;
        self.contents.check(&self.world)?;
        let lost = "what was changed after the chosen time".to_owned();
        Ok(Outcome { recovery: lost_at.elapsed(), lost })
    }

    fn lose_everything(&mut self) -> Result<Outcome> {
        let archived = self.contents.archive_another(&self.world)?;
        self.database.back_up()?;
        self.world.uploaded()?;
        self.bucket.back_up()?;
        let added = self.contents.add(&self.world)?;
        let lost_at = Instant::now();
        for node in &mut self.world.nodes {
            node.kill()?;
            node.lose_disk()?;
        }
        let postgres = self.postgres()?;
        postgres.crash()?;
        database::lose(&postgres.data())?;
        self.s3()?.empty_bucket()?;
        fs::remove_dir_all(self.folder.join("repositories"))?;

        self.database.restore()?;
        self.postgres()?.revive()?;
        self.bucket.restore()?;
        self.world.run_on_stopped(0, &["cluster", "recover", "--yes"])?;
        self.world.start_all()?;
        // Repositories added after the backup are unrecoverable, because their git remotes were deleted too.
        let lost = self.contents.remove_unsearchable(&self.world, &added, lost_at)?;
        self.contents.check(&self.world)?;
        let recovery = lost_at.elapsed();
        self.contents.restore_archived(&self.world, &archived)?;
        Ok(Outcome { recovery, lost })
    }

    fn postgres(&mut self) -> Result<&mut Postgres> {
        let servers = self.world.servers().context("the cluster has no PostgreSQL")?;
        Ok(&mut servers.0)
    }

    fn s3(&mut self) -> Result<&mut S3> {
        let servers = self.world.servers().context("the cluster has no S3 server")?;
        Ok(&mut servers.1)
    }
}
