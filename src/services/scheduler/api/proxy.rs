use super::reply::ErrorResponse;
use super::request::ApiRequest;
use super::role::{Candidate, ElectedLeader, Term};
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use mesoform_gateway::{Leader, ProxyRequest};
use mesoform_identity::Role;

/// Forwards requests to the leading scheduler: a [`mesoform_gateway::Proxy`] for the types of this API.
#[derive(Debug, Clone)]
pub struct Proxy(mesoform_gateway::Proxy);

impl Proxy {
    /// `tls` contains this scheduler's certificate, and must accept only schedulers as servers.
    /// # Errors
    /// The HTTP client cannot be created.
    pub fn new(tls: &rustls::ClientConfig) -> Result<Self, reqwest::Error> {
        mesoform_gateway::Proxy::new(Role::Scheduler, tls).map(Self)
    }

    /// Whether `leader` answers a ping.
    pub async fn ping(&self, leader: &Candidate) -> bool {
        self.0.ping(&leader.http).await
    }

    /// # Errors
    /// Nothing was changed, so the request may be sent to the next leader.
    pub async fn forward(
        &self,
        own_candidate: &Candidate,
        leader: &ElectedLeader,
        api_request: &ApiRequest,
    ) -> Result<Response, ErrorResponse> {
        let ApiRequest { method, uri, headers, body, upgrade, .. } = api_request.clone();
        let request = ProxyRequest { method, uri, headers, body, upgrade };
        Ok(self.0.forward(&own_candidate.http, &address_of(leader), &request).await?)
    }

    /// The response to a change whose leader was replaced before it answered.
    pub fn unknown_outcome(&self, leader: &ElectedLeader) -> Response {
        self.0.unknown_outcome(&address_of(leader))
    }

    /// The only term in which a forwarded change may be made, if the request names one.
    pub fn required_term(api_request: &ApiRequest) -> Option<Term> {
        mesoform_gateway::Proxy::required_term(&api_request.headers)
    }

    /// The response to a forwarded change if this scheduler does not lead in the required term.
    pub fn wrong_term(term: Term) -> Response {
        let message =
            format!("this scheduler is not the leader of term {term}; nothing was changed");
        ErrorResponse::new(StatusCode::MISDIRECTED_REQUEST, message).into_response()
    }
}

fn address_of(leader: &ElectedLeader) -> Leader {
    Leader { address: leader.candidate.http.clone(), term: leader.term }
}
