//! Ceremonies in which somebody does something else: they end, and say who it was.

use super::*;
use crate::bundle::Deals;
use crate::cipher;
use crate::fault::Fault;
use crate::message::{
    BundleMessage, Exchange, Kind, Output, Round, SignedTransport, decode, join_replies, limits,
    split_replies,
};
use crate::polynomial::read_points;
use crate::proof::SignedProof;
use crypto::field::Scalar;
use types::{ByteList, Encode, PublicKeyBytes, TreeHash};

const IDS: [u64; 4] = [1, 2, 3, 4];

/// What the operators are blamed for when one of them answers like this.
fn blamed(change: Change<'_>) -> Vec<(u64, Fault)> {
    let failure = World::new(&IDS).init(&IDS, 0, change).unwrap_err();
    assert!(!failure.to_string().is_empty());
    failure.faults.into_iter().map(|(id, fault)| (id.0, fault)).collect()
}

/// An answer with other data, signed again by its operator.
pub(super) fn with<T: types::Decode + Encode>(
    operator: &Operator,
    answer: &Answer,
    change: impl FnOnce(&mut T),
) -> Answer {
    let Answer::Body(body) = answer else { panic!("{answer:?}") };
    let signed: SignedTransport = decode(body, limits::ANSWER).unwrap();
    let mut data: T = decode(&signed.message.data, limits::ANSWER).unwrap();
    change(&mut data);
    Answer::Body(operator.signer.message(signed.message.kind, signed.message.identifier, &data).unwrap())
}

#[test]
fn whoever_is_silent_or_refuses_at_any_step_is_named() {
    for path in [Path::Init, Path::Exchanges, Path::Deals] {
        for id in IDS {
            let silent = |operator: &Operator, at: Path, answer: Answer| {
                let is_it = operator.id().0 == id && at == path;
                if is_it { Answer::Silent("no answer in 30 s".to_owned()) } else { answer }
            };
            assert_eq!(blamed(&silent), [(id, Fault::Silent("no answer in 30 s".to_owned()))]);
        }
        let refuses = |operator: &Operator, at: Path, answer: Answer| {
            let is_it = operator.id().0 == 3 && at == path;
            if is_it { Answer::Refused(Refusal::Full.to_body()) } else { answer }
        };
        assert_eq!(blamed(&refuses), [(3, Fault::Refused(Refusal::Full.to_string()))]);
    }
}

#[test]
fn an_answer_that_is_not_its_operators_own_is_found() {
    let other = signer(9);
    for path in [Path::Init, Path::Exchanges, Path::Deals] {
        let changed = |how: &dyn Fn(SignedTransport) -> SignedTransport| {
            blamed(&|operator: &Operator, at: Path, answer: Answer| {
                let Answer::Body(body) = &answer else { return answer };
                if operator.id().0 != 2 || at != path {
                    return answer;
                }
                Answer::Body(how(decode(body, limits::ANSWER).unwrap()).as_ssz_bytes())
            })
        };
        let stranger = changed(&|signed| {
            let message = signed.message;
            let body = other.message_of(message.kind, message.identifier, message.data.to_vec()).unwrap();
            decode(&body, limits::ANSWER).unwrap()
        });
        assert_eq!(stranger, [(2, Fault::Signer)]);
        let damaged = changed(&|mut signed| {
            signed.message.identifier.0[3] ^= 1;
            signed
        });
        assert_eq!(damaged, [(2, Fault::Signature)]);
        let nonsense = |operator: &Operator, at: Path, answer: Answer| {
            if operator.id().0 == 4 && at == path { Answer::Body(vec![7; 100]) } else { answer }
        };
        assert!(matches!(blamed(&nonsense)[..], [(4, Fault::Malformed(_))]));
    }
}

#[test]
fn a_wrong_key_for_the_ceremony_is_found() {
    let wrong = |key: Vec<u8>| {
        blamed(&|operator: &Operator, at: Path, answer: Answer| {
            if operator.id().0 != 1 || at != Path::Init {
                return answer;
            }
            with(operator, &answer, |exchange: &mut Exchange| {
                exchange.key = ByteList::new(key.clone()).unwrap();
            })
        })
    };
    let mut infinity = vec![0; 48];
    infinity[0] = 0xc0;
    for key in [vec![], vec![1; 48], infinity, vec![0; 96]] {
        assert_eq!(wrong(key), [(1, Fault::ExchangeKey)]);
    }
}

/// Deals of operator 2 after a change, signed with its key for the ceremony.
fn deals_of_two(change: &dyn Fn(&mut Deals)) -> Vec<(u64, Fault)> {
    blamed(&|operator: &Operator, at: Path, answer: Answer| {
        if operator.id().0 != 2 || at != Path::Exchanges {
            return answer;
        }
        deal_again(operator, &answer, change)
    })
}

/// The same answer with changed deals, signed with the operator's key for the ceremony.
fn deal_again(operator: &Operator, answer: &Answer, change: &dyn Fn(&mut Deals)) -> Answer {
    let Answer::Body(body) = answer else { panic!("{answer:?}") };
    let id = decode::<SignedTransport>(body, limits::ANSWER).unwrap().message.identifier;
    let ceremony = operator.ceremonies().take(id).unwrap();
    let changed = with(operator, answer, |message: &mut BundleMessage| {
        let mut deals = Deals::from_json(&message.data).unwrap();
        change(&mut deals);
        let Deals { dealer, commitments, deals, session, .. } = deals;
        let signed = Deals::sign(dealer, commitments, deals, session, ceremony.key().unwrap());
        message.data = ByteList::new(signed.to_json()).unwrap();
    });
    operator.ceremonies().put(id, ceremony);
    changed
}

/// The initiator cannot read the deal; its receiver complains, and both are named.
#[test]
fn a_wrong_deal_is_complained_about() {
    for (dealer, receiver) in [(1, 2), (2, 3), (3, 4), (4, 1)] {
        let faults = deal_wrongly(OperatorId(dealer), OperatorId(receiver));
        let expected = [
            (dealer, Fault::BadDeal(vec![OperatorId(receiver)])),
            (receiver, Fault::Complaint(vec![OperatorId(dealer)])),
        ];
        assert_eq!(faults, expected);
    }
}

/// Who is named when one deals another a value that its commitments do not have.
fn deal_wrongly(dealer: OperatorId, receiver: OperatorId) -> Vec<(u64, Fault)> {
    let mut world = World::new(&IDS);
    let seed = world.seed();
    let (mut asked, body) = Asked::init(&world.initiator, committee(&IDS), plain(terms(0)), seed).unwrap();
    let ids = IDS.map(OperatorId);
    let answers = world.post(ids, Path::Init, &body, &honest);
    let Answer::Body(exchange) = &answers[&receiver] else { panic!() };
    let exchange: SignedTransport = decode(exchange, limits::ANSWER).unwrap();
    let exchange: Exchange = decode(&exchange.message.data, limits::ANSWER).unwrap();
    let key = read_points(&exchange.key).unwrap()[0];
    let body = asked.exchanges(&world.initiator, answers).unwrap();
    let mut answers = world.post(ids, Path::Exchanges, &body, &honest);
    let wrong = cipher::encrypt(&key, &Scalar::from(5), &mut ChaCha20Rng::seed_from_u64(1)).unwrap();
    let changed = deal_again(&world.operators[&dealer], &answers[&dealer], &|deals| {
        let deal = deals.deals.iter_mut().find(|deal| deal.receiver == receiver).unwrap();
        deal.encrypted = wrong.to_vec();
    });
    answers.insert(dealer, changed);
    let body = asked.deals(&world.initiator, answers).unwrap();
    let answers = world.post(ids, Path::Deals, &body, &honest);
    let failure = asked.outputs(answers, &mut world.rng).unwrap_err();
    failure.faults.into_iter().map(|(id, fault)| (id.0, fault)).collect()
}

/// An old operator cannot give another share than it has, nor can anybody speak of other shares than those in
/// the proofs.
#[test]
fn new_shares_are_not_made_of_other_old_ones() {
    let mut world = World::new(&[1, 2, 3, 4, 5, 6, 7]);
    let before = world.init(&IDS, 0, &honest).unwrap();
    let to = [1, 2, 3, 4, 5, 6, 7];
    for bad in to {
        let speaks = |operator: &Operator, at: Path, answer: Answer| {
            if operator.id().0 != bad || at != Path::Reshare {
                return answer;
            }
            let Answer::Body(joined) = &answer else { return answer };
            let reply = Answer::Body(split_replies(joined).unwrap().remove(0).to_vec());
            let changed = with(operator, &reply, |exchange: &mut Exchange| {
                let mut points = exchange.commitments.to_vec();
                points.rotate_left(48);
                exchange.commitments = ByteList::new(points).unwrap();
            });
            let Answer::Body(changed) = changed else { panic!() };
            Answer::Body(join_replies(&[changed]))
        };
        let failure = world.reshare(&[&before], &to, 1, &speaks).unwrap_err();
        assert_eq!(failure.faults, [(OperatorId(bad), Fault::OldShares)]);
    }
    for bad in IDS {
        let deals = |operator: &Operator, at: Path, answer: Answer| {
            if operator.id().0 != bad || at != Path::Exchanges {
                return answer;
            }
            deal_again(operator, &answer, &|deals| deals.commitments[0] = deals.commitments[1])
        };
        let failure = world.reshare(&[&before], &to, 1, &deals).unwrap_err();
        assert_eq!(
            failure.faults,
            [(OperatorId(bad), Fault::Deals("the deals do not match the operator's existing share"))]
        );
    }
}

#[test]
fn deals_that_nobody_can_use_are_found_before_they_are_passed_on() {
    let is_unusable = |found: Vec<(u64, Fault)>| matches!(found[..], [(2, Fault::Deals(_))]);
    assert!(is_unusable(deals_of_two(&|deals| deals.commitments.truncate(2))));
    assert!(is_unusable(deals_of_two(&|deals| deals.deals.truncate(2))));
    assert!(is_unusable(deals_of_two(&|deals| deals.deals[0].receiver = OperatorId(2))));
    assert!(is_unusable(deals_of_two(&|deals| deals.deals[0].receiver = OperatorId(4))));
    assert_eq!(deals_of_two(&|deals| deals.session.0[0] ^= 1), [(2, Fault::OtherCeremony)]);
    assert_eq!(deals_of_two(&|deals| deals.dealer = OperatorId(1)), [(2, Fault::OtherCeremony)]);
    // Other commitments than the deals follow: all others complain.
    let found = deals_of_two(&|deals| deals.commitments[2] = deals.commitments[0]);
    assert_eq!(found[0], (2, Fault::BadDeal([1, 3, 4].map(OperatorId).to_vec())), "{found:?}");
}

#[test]
fn a_wrong_result_is_found_and_its_author_named() {
    let wrong = |change: &dyn Fn(&Operator, &mut Output)| {
        blamed(&|operator: &Operator, at: Path, answer: Answer| {
            if operator.id().0 != 4 || at != Path::Deals {
                return answer;
            }
            with(operator, &answer, |output: &mut Output| change(operator, output))
        })
    };
    /// Signs the proof again after a change.
    fn prove(operator: &Operator, proof: &mut SignedProof, change: impl FnOnce(&mut SignedProof)) {
        change(proof);
        proof.signature = operator.signer.key().sign_pss(proof.proof.tree_hash_root().as_slice()).unwrap();
    }
    let key = PublicKeyBytes([9; 48]);
    let owner = Address::repeat_byte(1);
    assert_eq!(
        wrong(&|_, output| output.operator = OperatorId(3)),
        [(4, Fault::OtherOperator(OperatorId(3)))]
    );
    assert_eq!(wrong(&|_, output| output.ceremony.0[0] ^= 1), [(4, Fault::OtherCeremony)]);
    assert_eq!(
        wrong(&|_, output| output.deposit_signature = output.nonce_signature),
        [(4, Fault::PartialSignature)]
    );
    assert_eq!(wrong(&|_, output| output.nonce_signature.0 = [0; 96]), [(4, Fault::PartialSignature)]);
    assert_eq!(wrong(&|_, output| output.proof.signature[7] ^= 1), [(4, Fault::ProofSignature)]);
    let found = wrong(&|operator, output| prove(operator, &mut output.proof, |p| p.proof.owner = owner));
    assert_eq!(found, [(4, Fault::Owner(owner))]);
    let found = wrong(&|operator, output| prove(operator, &mut output.proof, |p| p.proof.validator = key));
    assert_eq!(found, [(4, Fault::ValidatorKey(key))]);
    let found = wrong(&|operator, output| prove(operator, &mut output.proof, |p| p.proof.share_key = key));
    assert_eq!(found, [(4, Fault::ShareKey(key))]);
    let short = ByteList::new(vec![1; 255]).unwrap();
    let found = wrong(&|operator, output| {
        prove(operator, &mut output.proof, |p| p.proof.encrypted_share = short.clone());
    });
    assert_eq!(found, [(4, Fault::EncryptedShare)]);
}

/// Every step is done once. What comes again gets nothing, before and after the ceremony, and whoever has not
/// the initiator's key ends nothing.
#[test]
fn a_repeated_request_gets_nothing() {
    let mut world = World::new(&IDS);
    let (seed, ids) = (world.seed(), IDS.map(OperatorId));
    let (mut asked, init) = Asked::init(&world.initiator, committee(&IDS), plain(terms(0)), seed).unwrap();
    let answers = world.post(ids, Path::Init, &init, &honest);
    assert_eq!(world.ask(ids[0], Path::Init, &init), Err(Refusal::Known));
    let exchanges = asked.exchanges(&world.initiator, answers).unwrap();
    let mut foreign: Round = decode(&exchanges, limits::ROUND).unwrap();
    foreign.signature = ByteList::try_from(signer(9).key().sign_pss(&exchanges).unwrap().as_slice()).unwrap();
    assert_eq!(world.ask(ids[0], Path::Exchanges, &foreign.as_ssz_bytes()), Err(Refusal::Signature));
    let answers = world.post(ids, Path::Exchanges, &exchanges, &honest);
    let deals = asked.deals(&world.initiator, answers).unwrap();
    let answers = world.post(ids, Path::Deals, &deals, &honest);
    assert!(asked.outputs(answers, &mut world.rng).is_ok());
    for body in [&exchanges, &deals] {
        assert_eq!(world.ask(ids[0], Path::Exchanges, body), Err(Refusal::Order));
    }
    // The same an hour later, when nothing is left of the first time: it joins with another key, and the
    // messages of before fit no more.
    world.now = Duration::from_secs(61);
    assert_eq!(world.ask(ids[0], Path::Init, &init), Err(Refusal::Known));
    world.now = Duration::from_secs(3601);
    assert!(world.ask(ids[0], Path::Init, &init).is_ok());
    assert_eq!(world.ask(ids[0], Path::Exchanges, &exchanges), Err(Refusal::Order));
    assert_eq!(world.ask(ids[0], Path::Deals, &deals), Err(Refusal::Order));
}

/// As above for an old share: the deals of new shares are made once, and a repetition finds no share.
#[test]
fn a_repeated_request_for_new_shares_does_not_get_at_an_old_one() {
    let mut world = World::new(&[1, 2, 3, 4, 5]);
    let before = world.init(&IDS, 0, &honest).unwrap();
    let to = committee(&[2, 3, 4, 5]);
    let message = reshare_message(&before.committee, &to, before.proofs, plain(terms(1))).unwrap();
    let seed = world.seed();
    let (mut asked, body) = reshare(&world.initiator, vec![message], b"", seed).unwrap();
    let asked = &mut asked[0];
    let all: Vec<_> = asked.participants().collect();
    let answers = world.post(all.clone(), Path::Reshare, &body, &honest);
    assert_eq!(world.ask(all[0], Path::Reshare, &body), Err(Refusal::Known));
    let exchanges = asked.exchanges(&world.initiator, split_answers(answers, 1).remove(0)).unwrap();
    assert!(world.ask(all[0], Path::Exchanges, &exchanges).is_ok());
    assert_eq!(world.ask(all[0], Path::Exchanges, &exchanges), Err(Refusal::Order));
    world.now = Duration::from_secs(3601);
    assert!(world.ask(all[0], Path::Reshare, &body).is_ok());
    assert_eq!(world.ask(all[0], Path::Exchanges, &exchanges), Err(Refusal::Order));
}

/// Who owns one validator cannot ask for the shares of another one's by putting both into one request.
#[test]
fn one_owner_does_not_sign_for_another() {
    let mut world = World::new(&[1, 2, 3, 4, 5]);
    let victim = world.init(&IDS, 0, &honest).unwrap();
    let to = committee(&[2, 3, 4, 5]);
    let honest_message = reshare_message(&victim.committee, &to, victim.proofs, plain(terms(1))).unwrap();
    let thief = Address::repeat_byte(0x66);
    let mut first = honest_message.clone();
    first.reshare.owner = thief;
    let ask = |messages: Vec<_>, world: &mut World| {
        let request = crate::message::SignedByOwner {
            messages: types::List::new(messages).unwrap(),
            signature: ByteList::empty(),
        };
        let body = world.initiator.message(Kind::RESHARE, CeremonyId::default(), &request).unwrap();
        world.operators[&OperatorId(1)].read_reshare(&body, 0).map(|request| request.owner()).err()
    };
    assert_eq!(ask(vec![honest_message.clone()], &mut world), None);
    assert_eq!(ask(vec![], &mut world), Some(Refusal::Empty));
    assert_eq!(ask(vec![first.clone()], &mut world), Some(Refusal::OtherProof));
    let mut proofs = first.proofs.clone().into_vec();
    proofs.iter_mut().for_each(|proof| proof.proof.owner = thief);
    first.proofs = proofs.try_into().unwrap();
    assert_eq!(ask(vec![first.clone(), honest_message], &mut world), Some(Refusal::Owners(thief)));
    // With the thief's name in all proofs the owner is the thief, but the proofs are nobody's.
    let seed = world.seed();
    let request = crate::message::SignedByOwner {
        messages: types::List::new(vec![first]).unwrap(),
        signature: ByteList::empty(),
    };
    let body = world.initiator.message(Kind::RESHARE, seed, &request).unwrap();
    assert_eq!(world.ask(OperatorId(1), Path::Reshare, &body), Err(Refusal::ForeignProof(OperatorId(1))));
}

#[test]
fn requests_that_cannot_be_followed_are_refused_for_their_reason() {
    let mut world = World::new(&[1, 2, 3, 4, 5]);
    let seed = world.seed();
    let ask = |world: &mut World, id: u64, terms: Terms| {
        let (_, body) = Asked::init(&world.initiator, committee(&IDS), plain(terms), seed).unwrap();
        world.ask(OperatorId(id), Path::Init, &body)
    };
    assert_eq!(ask(&mut world, 5, terms(0)), Err(Refusal::NotAMember(OperatorId(5))));
    let elsewhere = Terms { fork: ForkVersion([0; 4]), ..terms(0) };
    let refusal = Refusal::Chain { theirs: elsewhere.fork, ours: terms(0).fork };
    assert_eq!(ask(&mut world, 1, elsewhere), Err(refusal));
    let other = Signer::new(
        OperatorPrivateKey::from_pem(KEYS[0]).unwrap(),
        Version::try_from(b"v2.0.0".as_slice()).unwrap(),
    );
    let (_, body) = Asked::init(&other, committee(&IDS), plain(terms(0)), seed).unwrap();
    let refusal = world.ask(OperatorId(1), Path::Init, &body).unwrap_err();
    assert_eq!(
        refusal.to_string(),
        "wrong version: remote v2.0.0 local v3.1.0; in Capstan, set the version with --protocol-version or dkg.protocol_version"
    );
    let (_, body) = Asked::init(&world.initiator, committee(&IDS), plain(terms(0)), seed).unwrap();
    for place in [100, 3000, body.len() - 1] {
        let mut changed = body.clone();
        changed[place] ^= 1;
        assert!(world.ask(OperatorId(1), Path::Init, &changed).is_err(), "byte {place}");
    }
    assert!(world.ask(OperatorId(1), Path::Init, &body).is_ok());
    assert!(matches!(
        world.ask(OperatorId(1), Path::Init, &vec![0; limits::INIT + 1]),
        Err(Refusal::Malformed(crate::message::Malformed::TooLong { .. }))
    ));
}

/// An operator logs the initiator's version before any signature is checked, and the initiator prints the
/// operator's.
#[test]
fn a_version_is_shown_without_control_characters() {
    let odd = |number: usize| {
        let version = Version::try_from(b"v1\n\x1b[2Jforged".as_slice()).unwrap();
        Signer::new(OperatorPrivateKey::from_pem(KEYS[number]).unwrap(), version)
    };
    let (_, body) = Asked::init(&odd(0), committee(&IDS), plain(terms(0)), CeremonyId::default()).unwrap();
    let refusal = World::new(&[1]).ask(OperatorId(1), Path::Init, &body).unwrap_err();
    assert!(refusal.to_string().starts_with("wrong version: remote v1[2Jforged local v3.1.0;"), "{refusal}");
    let pong = Operator::new(OperatorId(1), odd(1), Network::default()).pong(None, 0).unwrap();
    let (_, version) =
        crate::initiator::read_pong(Answer::Body(pong), &committee(&IDS).members()[0]).unwrap();
    assert_eq!(version, "v1[2Jforged");
}

/// An initiator of another make need not check what ours does.
#[test]
fn both_sides_refuse_a_deposit_that_would_be_lost() {
    use crate::initiator::RequestError;
    use crate::message::Init;
    use crate::terms::TermsError;

    let mut world = World::new(&IDS);
    let burnt = |is_compounding| Terms {
        withdrawal_credentials: Terms::credentials(Address::ZERO, is_compounding),
        ..terms(0)
    };
    let of = |amount| (Terms { amount, ..terms(0) }, TermsError::Amount(amount));
    for (wrong, why) in [
        (burnt(false), TermsError::Withdrawal),
        (burnt(true), TermsError::Withdrawal),
        of(999_999_999),
        of(2_048_000_000_001),
    ] {
        let seed = world.seed();
        let asked = Asked::init(&world.initiator, committee(&IDS), plain(wrong), seed);
        assert_eq!(asked.err(), Some(RequestError::Terms(why)));
        let Terms { fork, owner, nonce, amount, .. } = wrong;
        let (operators, withdrawal_credentials) = (committee(&IDS).to_operators(), wrong.credential_bytes());
        let init = Init {
            operators,
            threshold: 3,
            withdrawal_credentials,
            fork,
            owner,
            nonce,
            amount,
            registry: None,
        };
        let body = world.initiator.message(Kind::INIT, seed, &init).unwrap();
        assert_eq!(world.ask(OperatorId(1), Path::Init, &body), Err(Refusal::Terms(why)));
    }
}
