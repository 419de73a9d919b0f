//! A committee record, as consensus reads it.

use crypto::rsa::OperatorPrivateKey;
use qbft::{Committee, CommitteeKeys, SignatureVerifier};
use types::{CommitteeId, CommitteeMember, DomainType, List, Operator, OperatorId};

#[test]
fn a_signature_is_good_for_its_member_and_its_digest_alone() {
    let secrets = [(); 2].map(|()| OperatorPrivateKey::generate().unwrap());
    let ids = [OperatorId(3), OperatorId(8)];
    let operators = [0, 1].map(|at| Operator {
        operator_id: ids[at],
        public_key: secrets[at].public_key().to_key_pem().unwrap(),
    });
    let record = CommitteeMember {
        operator_id: ids[0],
        committee_id: CommitteeId::of(&ids),
        public_key: operators[0].public_key,
        faulty_nodes: 0,
        committee: List::new(operators.to_vec()).unwrap(),
        domain: DomainType::default(),
    };
    assert_eq!(Committee::from(&record).members(), ids);

    let keys = CommitteeKeys::try_from(&record).unwrap();
    let signature = secrets[1].sign_digest(&[1; 32]).unwrap();
    assert_eq!([3, 8, 9].map(|id| keys.verify(OperatorId(id), &[1; 32], &signature)), [false, true, false]);
    assert!(!keys.verify(ids[1], &[2; 32], &signature));
}
