use std::cell::Cell;

use aeterna_access::SignInMethod;
use aeterna_index::search::NotInIndex;
use aeterna_index::{
    ContentId, ContentReader, ContentSource, IndexError, NoProgress, Part, ReadError,
    RepositoryUpdate, RevisionChange, ShardOptions, ShardSet,
};
use aeterna_repo::collection::{ISSUES, collection};
use tempfile::TempDir;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::*;

const TENANT: &str = "default";
/// Hides repositories from Ann by each attribute that policies can read.
const POLICIES: &str = r#"
@id("all")
permit (principal, action == CodeSearch::Action::"SearchRepository", resource);
@id("ann")
forbid (principal, action == CodeSearch::Action::"SearchRepository", resource)
when {
    principal.name == "ann" && (resource.owner == "hidden" || resource.name like "*/hidden" || resource.public
        || resource.fork || resource.archived || resource.topics.contains("hidden")
        || resource.description == "hidden" || resource.defaultBranch == "hidden")
};
"#;

thread_local! {
    static DECISIONS: Cell<usize> = const { Cell::new(0) };
}

pub(super) fn count_decision() {
    DECISIONS.set(DECISIONS.get() + 1);
}

#[derive(Default)]
struct Unshared(RepositorySets);

impl SharedSets for Unshared {
    fn digests(&self) -> &RepositorySets {
        &self.0
    }

    fn is_shared(&self) -> bool {
        false
    }

    fn read_or_find(&self, _: Key, find: &dyn Fn() -> Vec<u128>) -> Vec<u128> {
        find()
    }
}

struct NoFiles;

impl ContentSource for NoFiles {
    fn reader(&self) -> Result<Box<dyn ContentReader + '_>, ReadError> {
        Ok(Box::new(Self))
    }
}

impl ContentReader for NoFiles {
    fn read(&mut self, _: &ContentId, _: u64, _: &mut Vec<u8>) -> Result<(), ReadError> {
        Err(ReadError::Missing)
    }
}

fn id(number: u64) -> RepositoryId {
    RepositoryId(Uuid::from_u128(number.into()))
}

fn info(number: u64) -> RepositoryInfo {
    RepositoryInfo {
        id: id(number),
        tenant: TENANT.to_owned(),
        name: "acme/app".to_owned(),
        default_branch: Some("main".to_owned()),
        fork: false,
        archived: false,
        public: false,
        license: None,
        part: None,
    }
}

fn policies(text: &str) -> Arc<PolicyEvaluator> {
    Arc::new(PolicyEvaluator::new(&[("test".to_owned(), text.to_owned())].into()).unwrap())
}

fn caller(name: &str) -> Actor {
    Actor::local().with_principal(name).with_sign_in(SignInMethod::OpenId)
}

/// The inputs of one node.
struct Node {
    index: ShardSet,
    _folder: TempDir,
    sets: VisibleSets,
    policies: Arc<PolicyEvaluator>,
    readers: Permissions,
    reader_changes: ChangeLog,
    of_tenant: Ids,
    unindexed: Unindexed,
    recorded: Recorded,
    repository_changes: ChangeLog,
}

impl Node {
    fn new() -> Self {
        let folder = TempDir::new().unwrap();
        Self {
            index: ShardSet::open(folder.path(), 2, ShardOptions::default()).unwrap(),
            _folder: folder,
            sets: VisibleSets::new(Arc::new(Unshared::default())),
            policies: policies(POLICIES),
            readers: Permissions {
                by_forge: true,
                known: (0..99).map(id).collect(),
                ..Permissions::default()
            },
            reader_changes: ChangeLog::default(),
            of_tenant: Ids::default(),
            unindexed: Unindexed::default(),
            recorded: Recorded::default(),
            repository_changes: ChangeLog::default(),
        }
    }

    fn show(&mut self, id: RepositoryId, is_shown: bool) {
        let ids = Arc::make_mut(&mut self.of_tenant);
        _ = if is_shown { ids.insert(id) } else { ids.remove(&id) };
        self.repository_changes.push(id);
    }

    fn push(&self, repository: RepositoryInfo, texts: &ForgeTexts, commit: u64) {
        let name = "main".to_owned();
        let commit = format!("{commit:040x}");
        let revisions = vec![RevisionChange::Replace { name, commit, files: Vec::new() }];
        let shard = self.index.shard_of(repository.id).unwrap();
        let update = RepositoryUpdate { repository, revisions };
        shard.apply_described(&update, Some(texts), &NoFiles, &NoProgress).unwrap();
    }

    fn restrict(&mut self, id: RepositoryId, reader: &str) {
        self.readers.of.insert(id, [reader.to_owned()].into_iter().collect());
        self.reader_changes.push(id);
    }

    /// Opens a shard again after a change, as a replica does.
    fn replace_shard(&self, id: RepositoryId, change: impl FnOnce(&Shard)) {
        let number = self.index.number_of(id);
        let exchange = || {
            change(&Shard::open(&self.index.folder_of(number), number, ShardOptions::default())?);
            Ok::<_, IndexError>(())
        };
        self.index.replace_shard(number, exchange).unwrap();
    }

    fn inputs(&self) -> Inputs {
        Inputs {
            policies: Arc::clone(&self.policies),
            ceiling: Ceiling::default(),
            readers: Some(Arc::new(self.readers.clone())),
            reader_changes: self.reader_changes.clone(),
            of_tenant: Arc::clone(&self.of_tenant),
            recorded: Arc::clone(&self.recorded),
            repository_changes: self.repository_changes.clone(),
            shards: with_changes(self.index.shards()),
            is_of_withheld: false,
        }
    }

    /// Compares a caller's set and its digest with new ones. Returns its size, and the number of decisions for it.
    #[track_caller]
    fn check(&self, name: &str) -> (usize, usize) {
        let caller = caller(name);
        let unindexed = || Arc::clone(&self.unindexed);
        DECISIONS.set(0);
        let ids = self.sets.of(&caller, &caller, &|| self.inputs(), &unindexed);
        let decisions = DECISIONS.get();
        let inputs = self.inputs();
        let all = find(Descriptions::now(unindexed(), &inputs).all(), &inputs, &caller);
        assert_eq!(*ids, all, "{name}");
        let digest = RepositorySets::default().of_ids(&Arc::new(all));
        assert_eq!(self.sets.cache.digests().of_ids(&ids), digest);
        (ids.len(), decisions)
    }
}

#[test]
fn only_changed_repositories_are_decided_again() {
    let mut node = Node::new();
    let texts = ForgeTexts::default();
    for number in 0..20 {
        node.push(info(number), &texts, 1);
        node.show(id(number), true);
    }
    assert_eq!(node.check("ann"), (20, 20));
    node.push(info(3), &texts, 2);
    node.replace_shard(id(3), |_| {});
    // Policies from files are read again twice a second.
    node.policies = policies(POLICIES);
    assert_eq!(node.check("ann"), (20, 0));

    node.push(RepositoryInfo { fork: true, ..info(3) }, &texts, 3);
    assert_eq!(node.check("ann"), (19, 1));
    let archived = RepositoryInfo { archived: true, ..info(4) };
    node.replace_shard(id(4), |shard| shard.describe(archived, None).unwrap());
    assert_eq!(node.check("ann"), (18, 1));
    node.restrict(id(5), "bob");
    assert_eq!(node.check("ann"), (17, 1));
    node.show(id(6), false);
    assert_eq!(node.check("ann"), (16, 0));
    node.show(id(20), true);
    node.push(info(20), &texts, 1);
    assert_eq!(node.check("ann"), (17, 1));

    // The log forgets this change before Ann asks again.
    node.restrict(id(7), "bob");
    (0..2_000).for_each(|_| node.reader_changes.push(id(8)));
    assert_eq!(node.check("ann"), (16, 20));
    node.policies = policies(&POLICIES.replace("resource.fork", "false"));
    assert_eq!(node.check("ann"), (17, 20));
}

#[test]
fn the_attributes_in_the_catalog_outrank_those_in_a_copy() {
    let mut node = Node::new();
    let texts = ForgeTexts::default();
    node.push(info(0), &texts, 1);
    node.show(id(0), true);
    assert_eq!(node.check("ann").0, 1);
    // The copy has repository 0 with attributes that Ann may find, and lacks the others.
    for (number, fork, visible) in [(0, true, 0), (1, true, 0), (2, false, 1)] {
        let now = RepositoryInfo { fork, ..info(number) };
        Arc::make_mut(&mut node.recorded).insert(id(number), (now, texts.clone()));
        node.show(id(number), true);
        assert_eq!(node.check("ann"), (visible, 1));
    }
}

/// Repositories 1 and 2 are parts of repository 0, and 3 has the issues of 4.
fn random_description(number: u64, attribute: u64) -> (RepositoryInfo, ForgeTexts) {
    let mut info = info(number);
    let mut texts = ForgeTexts::default();
    let hidden = "hidden".to_owned();
    match number {
        0..=2 => info.part = Some(Part { whole: id(0), number: number as u32, of: 3 }),
        3 => info.tenant = collection(TENANT, ISSUES),
        _ => {}
    }
    match attribute {
        0 => info.name = "hidden/app".to_owned(),
        1 => info.name = "acme/hidden".to_owned(),
        2 => info.public = true,
        3 => info.fork = true,
        4 => info.archived = true,
        5 => info.default_branch = Some(hidden),
        6 => texts.topics.push(hidden),
        7 => texts.description = hidden,
        _ => {}
    }
    (info, texts)
}

#[test]
fn sets_equal_a_full_computation_after_random_changes() {
    let mut sizes = HashSet::new();
    for seed in 0..3 {
        let mut node = Node::new();
        let mut drawn = 0_u64;
        let mut below = |end: u64| {
            drawn += 1;
            xxh3_64_with_seed(&drawn.to_le_bytes(), seed) % end
        };
        node.readers.issues.insert(id(3), id(4));
        for step in 0..200 {
            let number = below(7);
            let id = id(number);
            let (info, texts) = random_description(number, below(16));
            match below(12) {
                0..=2 => node.show(id, below(5) > 0),
                3..=5 => node.push(info, &texts, step),
                6 => node.replace_shard(id, |shard| shard.describe(info, Some(texts)).unwrap()),
                7 => node.index.shard_of(id).unwrap().remove_repository(id).unwrap(),
                // Further parts are never listed as unindexed.
                8 if info.whole() == id => {
                    let all = Arc::make_mut(&mut node.unindexed);
                    if all.remove(&id).is_none() {
                        all.insert(
                            id,
                            UnindexedRepository { info, texts, why: NotInIndex::Waiting },
                        );
                    }
                    node.repository_changes.push(id);
                }
                9 => {
                    let shard = node.index.number_of(id);
                    node.index.close_shard(shard);
                    node.check("ann");
                    node.index.open_shard(shard).unwrap();
                }
                _ => {
                    node.restrict(id, ["ann", "bob"][below(2) as usize]);
                    if below(2) == 0 {
                        node.readers.of.remove(&id);
                    }
                    // The catalog logs issues with their code.
                    if number == 4 {
                        node.reader_changes.push(self::id(3));
                    }
                }
            }
            // Bob's set follows several changes at once.
            sizes.insert(node.check("ann").0);
            if below(4) == 0 {
                node.check("bob");
            }
        }
    }
    assert!(sizes.len() > 3, "the sets are too alike: {sizes:?}");
}
