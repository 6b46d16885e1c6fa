use aeterna_proto::Message;
use proptest::prelude::*;

use super::*;

/// The options that a part of a search can have, each with a value from 0 to 5.
type Options = [usize; 19];
/// The options before this one decide the content of a first page.
const CACHED: usize = 13;

fn request(options: Options) -> Request {
    let mut values = options.into_iter();
    let mut next = || values.next().unwrap();
    let mut engine = SearchRequest::new("needle", Visible::Only(Arc::default()));
    engine.facet_values = usize::MAX;
    (engine.page_size, engine.context_lines) = (next() + 1, next());
    (engine.chunks, engine.facets, engine.require_complete) = (next() > 2, next() > 2, next() > 2);
    (engine.share, engine.first) = (next() as u32 + 1, Some(next()).filter(|first| *first > 0));
    let limits = &mut engine.limits;
    (limits.matches, limits.documents) = (next() as u64, next());
    (limits.ranges_per_document, limits.line_bytes) = (next(), next() + 1);
    limits.bytes = [0, 1, 64 << 20, 1 << 33, Limits::default().bytes, u64::MAX][next()];
    let name = ["json", "lines", "exact", "estimate", "restricted-estimate", "attributes"][next()];
    let output = Output::new(name == "lines", CountMethod::from_name(name));
    (limits.deadline, limits.held_bytes) = (Duration::from_millis(next() as u64), next());
    (engine.explain, engine.caller) = (next() == 0, u64::MAX - next() as u64);
    let request = Request::from(engine).with_output(output).with(Flag::MayDecline, next() > 2);
    match next() {
        0 => request.after(Some("00ff".to_owned())),
        1 => request.with_file_order(Some(FilePosition::default())),
        _ => request,
    }
}

fn received(request: &Request) -> Request {
    let call = encode_request(&Actor::local(), request, &ShardEpochs::new(), Duration::MAX);
    let message = proto::SearchRequest::decode(&call.get_ref().encode_to_vec()[..]).unwrap();
    let decode = |headers: &MetadataMap, message: proto::SearchRequest| {
        let scope = call.extensions().get();
        decode_request(&Config::default(), &Actor::local(), headers, scope, message).unwrap()
    };
    let from_fields = decode(&MetadataMap::new(), message.clone());
    let from_headers = decode(call.metadata(), proto::SearchRequest { options: None, ..message });
    assert_eq!(format!("{from_headers:?}"), format!("{from_fields:?}"));
    from_fields
}

proptest! {
    #[test]
    fn every_option_reaches_the_other_node_and_its_cache_key(
        options in prop::array::uniform19(0..6_usize),
    ) {
        let sent = request(options);
        let got = received(&request(options));
        prop_assert_eq!(format!("{got:?}"), format!("{sent:?}"));
        let key = got.cache_key();
        let is_cached = sent.is_first_page() && sent.file_order().is_none() && !sent.explain;
        prop_assert_eq!(key.is_some(), is_cached);
        if !is_cached {
            return Ok(());
        }
        for (changed, value) in options.into_iter().enumerate() {
            let mut others = options;
            others[changed] = 5 - value;
            let other = received(&request(others)).cache_key();
            prop_assert_eq!(other.is_some() && other != key, changed < CACHED, "option {}", changed);
        }
    }
}

#[test]
fn a_call_without_options_counts_for_its_caller_and_has_the_usual_limit_of_bytes() {
    let ann = Actor::new("acme", "ann", SignInMethod::OpenId);
    let call = encode_request(&ann, &request([2; 19]), &ShardEpochs::new(), Duration::MAX);
    let message = proto::SearchRequest { options: None, ..call.into_inner() };
    let got = decode_request(&Config::default(), &ann, &MetadataMap::new(), None, message).unwrap();
    assert_eq!((got.caller, got.limits.bytes), (number_of(&ann), Limits::default().bytes));
}

#[test]
fn steps_for_submodules_reach_the_other_node_and_its_cache_key() {
    let plain = request([2; 19]);
    for step in [SubmoduleStep::Detect, SubmoduleStep::List, SubmoduleStep::Search] {
        for cursor in [None, Some("00ff".to_owned())] {
            let sent = plain.clone().after(cursor).with_submodules(step, Vec::new());
            assert_eq!(format!("{:?}", received(&sent)), format!("{sent:?}"));
            assert_ne!(sent.cache_key(), plain.cache_key());
        }
    }
}

#[test]
fn nodes_without_access_control_refuse_signed_in_callers() {
    let begin = || Begin { map_version: 7, away: Vec::new(), pinned: String::new() };
    let guarded = encode_message(NodeMessage::Begin(begin()), true).unwrap();
    let open = encode_message(NodeMessage::Begin(begin()), false).unwrap();
    let old = proto::Begin { map_version: 7, ..Default::default() };
    let old = proto::SearchPart { part: Some(search_part::Part::Begin(old)) };
    assert!(decoded(guarded, true).is_ok());
    for open in [open, old] {
        assert!(decoded(open.clone(), false).is_ok());
        assert_eq!(decoded(open, true).err(), Some(WITHOUT_ACCESS));
    }
}
