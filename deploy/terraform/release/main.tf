# Kubernetes Secrets for a release of the Helm chart, and the values that refer to them. All cloud modules use this.

terraform {
  required_version = ">= 1.5"
  required_providers {
    random = {
      source  = "hashicorp/random"
      version = "~> 3.6"
    }
  }
}

resource "random_password" "this" {
  for_each = toset(["database", "key", "token"])
  length   = 64
  special  = false
}

locals {
  data = {
    (var.database_secret) = {
      url = "postgresql://${var.database.user}:${random_password.this["database"].result}@${var.database.host}/${var.database.name}?sslmode=require"
    }
    (var.keys_secret) = {
      key   = random_password.this["key"].result
      token = random_password.this["token"].result
    }
  }
}
