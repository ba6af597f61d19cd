use mesoform_etcd::pb::compare::{CompareResult, CompareTarget, TargetUnion};
use mesoform_etcd::pb::request_op::Request;
use mesoform_etcd::pb::{Compare, TxnRequest};

/// Replaces conditions with unknown targets or operators by valid ones with the result that etcd gives. All
/// versions of mesoform then apply them in the same way.
pub fn normalize_compares(request: &mut TxnRequest) {
    request.compare.iter_mut().for_each(normalize);
    for op in request.success.iter_mut().chain(&mut request.failure) {
        if let Some(Request::RequestTxn(inner)) = &mut op.request {
            normalize_compares(inner);
        }
    }
}

fn normalize(compare: &mut Compare) {
    // The replacements compare the key's version, which is 0 if the key does not exist.
    const ALWAYS: (CompareResult, i64) = (CompareResult::Greater, -1);
    const NEVER: (CompareResult, i64) = (CompareResult::Less, 0);
    const IF_EXISTS: (CompareResult, i64) = (CompareResult::Greater, 0);
    let field = CompareTarget::try_from(compare.target);
    let operator = CompareResult::try_from(compare.result);
    let (result, version) = match (field, operator) {
        (Ok(_), Ok(_)) => return,
        // A missing key has no value, so the condition is false for it.
        (Ok(CompareTarget::Value), Err(_)) => IF_EXISTS,
        (Ok(_), Err(_)) => ALWAYS,
        // etcd considers an unknown target equal to any value.
        (Err(_), Ok(CompareResult::Equal) | Err(_)) => ALWAYS,
        (Err(_), Ok(_)) => NEVER,
    };
    compare.result = result as i32;
    compare.target = CompareTarget::Version as i32;
    compare.target_union = Some(TargetUnion::Version(version));
}
