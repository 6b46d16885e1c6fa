//! Users and organisations of a forge.

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Account {
    /// Login name. For a GitLab group, its full path.
    pub login: String,
    pub name: String,
    /// Biography of a user, or description of an organisation.
    pub description: String,
    pub link: String,
    pub is_organisation: bool,
    /// Whether the forge shows the profile without a sign-in.
    pub is_public: bool,
}

#[cfg(test)]
mod tests {
    use super::super::testing::FakeForge;
    use super::super::{ForgeError, Kind};
    use super::*;

    #[tokio::test]
    async fn users_and_organisations_are_distinguished() {
        let server = FakeForge::start(&[
            // Responses as of Gitea 1.26.
            ("/api/v1/orgs/acme", 200, r#"{"full_name":"Acme","description":"Tools","visibility":"public"}"#),
            ("/api/v1/users/ann", 200, r#"{"full_name":"Ann Lee","description":"Parsers","visibility":"public"}"#),
            ("/api/v1/users/eve", 200, r#"{"full_name":"Eve","description":"x","visibility":"private"}"#),
            ("/api/v1/orgs/renamed", 307, ""),
            // Responses as in GitHub's description of its REST API.
            ("/api/v3/users/acme", 200, r#"{"login":"acme","type":"Organization","name":"Acme","bio":null,"html_url":"H"}"#),
            ("/api/v3/orgs/acme", 200, r#"{"login":"acme","type":"Organization","name":"Acme","description":"Tools","html_url":"H"}"#),
            ("/api/v3/users/ann", 200, r#"{"login":"ann","type":"User","name":"Ann Lee","bio":"Parsers","html_url":"H"}"#),
            // Responses as in GitLab's documentation of its users and groups APIs.
            ("/api/v4/users?username=ann", 200, r#"[{"id":9}]"#),
            ("/api/v4/users/9", 200, r#"{"username":"ann","name":"Ann Lee","bio":"Parsers","web_url":"H"}"#),
            ("/api/v4/users?username=acme", 200, "[]"),
            ("/api/v4/groups/acme?with_projects=false", 200, r#"{"full_path":"acme","name":"Acme","description":"Tools","web_url":"H"}"#),
        ])
        .await;
        for kind in [Kind::Gitea, Kind::Github, Kind::Gitlab] {
            let forge = server.client(kind, "acme");
            for (login, name, description) in
                [("acme", "Acme", "Tools"), ("ann", "Ann Lee", "Parsers")]
            {
                let found = forge.account(login).await.unwrap().unwrap();
                let expected = Account {
                    login: login.to_owned(),
                    name: name.to_owned(),
                    description: description.to_owned(),
                    link: found.link.clone(),
                    is_organisation: login == "acme",
                    is_public: true,
                };
                assert_eq!(found, expected, "{kind}");
            }
            assert_eq!(forge.account("nobody").await.unwrap(), None, "{kind}");
        }
        let gitea = server.client(Kind::Gitea, "acme");
        let renamed = gitea.account("renamed").await;
        assert!(matches!(renamed, Err(ForgeError::Moved { .. })), "{renamed:?}");
        let kept = gitea.account("eve").await.unwrap().unwrap();
        assert_eq!((&*kept.name, &*kept.description), ("", ""));
        assert_eq!(kept.link, format!("{}/eve", server.url));
    }
}
