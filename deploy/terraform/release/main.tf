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
  login = "postgresql://${var.database.user}:${random_password.this["database"].result}"
  # The chart mounts the authorities of database.caKey at this path.
  roots = var.database.ca == null ? "" : "&sslrootcert=/etc/aeterna/database-ca.pem"
  verified_url = (
    var.database.proxy == null
    ? "${local.login}@${var.database.host}/${var.database.name}?sslmode=verify-full${local.roots}"
    : "${local.login}@127.0.0.1:5432/${var.database.name}?sslmode=disable"
  )
  data = {
    (var.database_secret) = merge(
      {
        verified-url = local.verified_url
        # For pods that have neither the authorities nor the proxy, such as those with the values of 0.4.0.
        url = "${local.login}@${var.database.host}/${var.database.name}?sslmode=require"
      },
      var.database.ca == null ? {} : { "ca.pem" = var.database.ca },
    )
    (var.keys_secret) = {
      key   = random_password.this["key"].result
      token = random_password.this["token"].result
    }
  }
}
