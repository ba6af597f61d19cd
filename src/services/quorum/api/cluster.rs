use super::Api;
use super::access::check_may_change_members;
use crate::members::{MemberError, member_list, member_list_of};
use crate::wire::members_request::{MemberChange, Update};
use mesoform_etcd::pb::{
    MemberAddRequest, MemberAddResponse, MemberListRequest, MemberListResponse,
    MemberPromoteRequest, MemberPromoteResponse, MemberRemoveRequest, MemberRemoveResponse,
    MemberUpdateRequest, MemberUpdateResponse, ResponseHeader,
};
use mesoform_etcd::server::Cluster;
use tonic::{Request, Response, Status, async_trait};

#[async_trait]
impl Cluster for Api {
    async fn member_list(
        &self,
        request: Request<MemberListRequest>,
    ) -> Result<Response<MemberListResponse>, Status> {
        if request.into_inner().linearizable {
            self.read_index.wait().await?;
        }
        // List the applied membership, since a newer one may never be committed.
        let (_, membership) = self.state.applied()?;
        let (header, members) = (self.member_header(), member_list_of(&membership));
        Ok(Response::new(MemberListResponse { header, members }))
    }

    /// Always refuses: in etcd the new member then starts with the id from the response, but mesoform's
    /// voters choose their ids themselves.
    async fn member_add(
        &self,
        request: Request<MemberAddRequest>,
    ) -> Result<Response<MemberAddResponse>, Status> {
        check_may_change_members(&request)?;
        let peer = peer_address(&request.into_inner().peer_urls)?;
        let url = format!("https://{peer}");
        if member_list(&self.leadership).iter().any(|member| member.peer_urls.contains(&url)) {
            return Err(MemberError::UrlExists.into());
        }
        Err(MemberError::AddNotSupported.into())
    }

    async fn member_remove(
        &self,
        request: Request<MemberRemoveRequest>,
    ) -> Result<Response<MemberRemoveResponse>, Status> {
        check_may_change_members(&request)?;
        let members =
            self.members.apply_change(MemberChange::Remove(request.into_inner().id)).await?;
        Ok(Response::new(MemberRemoveResponse { header: self.member_header(), members }))
    }

    /// The member keeps the new peer address until it restarts with another address in its
    /// settings.
    async fn member_update(
        &self,
        request: Request<MemberUpdateRequest>,
    ) -> Result<Response<MemberUpdateResponse>, Status> {
        check_may_change_members(&request)?;
        let request = request.into_inner();
        let peer = peer_address(&request.peer_urls).map_err(|invalid| {
            // If there is no such member, etcd reports that, and not the invalid URL.
            let exists = member_list(&self.leadership).iter().any(|member| member.id == request.id);
            if exists { invalid } else { MemberError::NotFound.into() }
        })?;
        let update = Update { id: request.id, peer };
        let members = self.members.apply_change(MemberChange::Update(update)).await?;
        Ok(Response::new(MemberUpdateResponse { header: self.member_header(), members }))
    }

    async fn member_promote(
        &self,
        request: Request<MemberPromoteRequest>,
    ) -> Result<Response<MemberPromoteResponse>, Status> {
        check_may_change_members(&request)?;
        let members =
            self.members.apply_change(MemberChange::Promote(request.into_inner().id)).await?;
        Ok(Response::new(MemberPromoteResponse { header: self.member_header(), members }))
    }
}

impl Api {
    fn member_header(&self) -> Option<ResponseHeader> {
        Some(self.headers.at(self.state.current().revision))
    }
}

/// The `host:port` in a member's peer URLs, of which there must be exactly one.
fn peer_address(urls: &[String]) -> Result<String, Status> {
    let invalid = || Status::from(MemberError::BadUrls);
    let [url] = urls else { return Err(invalid()) };
    let address = url.strip_prefix("https://").ok_or_else(invalid)?;
    let (host, port) = address.rsplit_once(':').ok_or_else(invalid)?;
    let is_port = port.parse::<u16>().is_ok_and(|port| port > 0);
    if host.is_empty() || host.contains('/') || !is_port {
        return Err(invalid());
    }
    Ok(address.to_owned())
}
