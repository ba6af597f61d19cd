use crate::leadership::Leadership;
use crate::peer::MemberDirectory;
use mesoform_etcd::pb::ResponseHeader;

/// Creates the headers of etcd's responses.
#[derive(Clone)]
pub struct Headers {
    pub member_id: u64,
    pub directory: MemberDirectory,
    pub leadership: Leadership,
}

impl Headers {
    /// The header for a response at `revision`.
    pub fn at(&self, revision: i64) -> ResponseHeader {
        self.in_term(revision, self.leadership.term())
    }

    /// The header for the response to a command that was applied in `term`.
    pub fn in_term(&self, revision: i64, raft_term: u64) -> ResponseHeader {
        let cluster_id = self.directory.cluster_id();
        ResponseHeader { cluster_id, member_id: self.member_id, revision, raft_term }
    }

    /// Adds the cluster id, the member id and `term` to a header from the state machine, which sets
    /// only the revision.
    pub fn complete(&self, header: &mut Option<ResponseHeader>, term: u64) {
        let revision = header.map_or(0, |header| header.revision);
        *header = Some(self.in_term(revision, term));
    }
}
