use aeterna_proto::credentials_server::Credentials;
use aeterna_proto::uploads_server::Uploads;
use aeterna_proto::{
    LookupRequest, LookupResponse, NewestRequest, NewestResponse, ReportRequest, ReportResponse,
};
use tonic::{Request, Response, Status};

/// The services of a node that has neither uploads nor credentials.
pub(crate) struct Empty;

#[tonic::async_trait]
impl Uploads for Empty {
    async fn newest(&self, _: Request<NewestRequest>) -> Result<Response<NewestResponse>, Status> {
        Ok(Response::new(NewestResponse::default()))
    }
}

#[tonic::async_trait]
impl Credentials for Empty {
    async fn report(&self, _: Request<ReportRequest>) -> Result<Response<ReportResponse>, Status> {
        Ok(Response::new(ReportResponse::default()))
    }

    async fn lookup(&self, _: Request<LookupRequest>) -> Result<Response<LookupResponse>, Status> {
        Ok(Response::new(LookupResponse::default()))
    }
}
