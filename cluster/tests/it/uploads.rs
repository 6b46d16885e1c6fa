use aeterna_proto::uploads_server::Uploads;
use aeterna_proto::{NewestRequest, NewestResponse};
use tonic::{Request, Response, Status};

/// The service of a node that has uploaded nothing.
pub(crate) struct NoUploads;

#[tonic::async_trait]
impl Uploads for NoUploads {
    async fn newest(&self, _: Request<NewestRequest>) -> Result<Response<NewestResponse>, Status> {
        Ok(Response::new(NewestResponse::default()))
    }
}
