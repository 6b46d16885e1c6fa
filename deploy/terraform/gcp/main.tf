# Bucket, database and identity of a search cluster on Google Kubernetes Engine.

terraform {
  required_version = ">= 1.5"
  required_providers {
    google = {
      source  = "hashicorp/google"
      version = "~> 6.0"
    }
  }
}

resource "google_storage_bucket" "this" {
  name     = var.bucket
  project  = var.project
  location = var.region
  labels   = var.labels

  # Without force_destroy, a bucket with objects cannot be deleted.
  force_destroy               = false
  public_access_prevention    = "enforced"
  uniform_bucket_level_access = true

  # By default, Google keeps deleted objects, and so removed code, for another week.
  soft_delete_policy {
    retention_duration_seconds = 0
  }

  # Nodes resume interrupted uploads when they return. Abandoned parts cost money until they are removed.
  lifecycle_rule {
    condition {
      age = 7
    }
    action {
      type = "AbortIncompleteMultipartUpload"
    }
  }
}

resource "google_sql_database_instance" "this" {
  name                = var.name
  project             = var.project
  region              = var.region
  database_version    = var.database.version
  deletion_protection = var.deletion_protection

  settings {
    tier                        = var.database.tier
    edition                     = "ENTERPRISE"
    availability_type           = "REGIONAL"
    disk_type                   = "PD_SSD"
    disk_size                   = var.database.gigabytes
    disk_autoresize             = true
    deletion_protection_enabled = var.deletion_protection
    user_labels                 = var.labels

    backup_configuration {
      enabled                        = true
      point_in_time_recovery_enabled = true
      backup_retention_settings {
        retained_backups = 14
      }
    }

    ip_configuration {
      ipv4_enabled    = false
      private_network = var.network
      ssl_mode        = "ENCRYPTED_ONLY"
    }
  }

  # To shrink a disk that has grown, Terraform would replace the instance.
  lifecycle {
    ignore_changes = [settings[0].disk_size]
  }
}

resource "google_sql_database" "this" {
  name     = "search"
  project  = var.project
  instance = google_sql_database_instance.this.name
}

resource "google_sql_user" "this" {
  name     = "search"
  project  = var.project
  instance = google_sql_database_instance.this.name
  password = module.release.database_password
}

resource "google_service_account" "this" {
  account_id   = var.name
  project      = var.project
  display_name = "Search cluster"
}

resource "google_storage_bucket_iam_member" "this" {
  bucket = google_storage_bucket.this.name
  role   = "roles/storage.objectUser"
  member = google_service_account.this.member
}

resource "google_project_iam_member" "database_proxy" {
  count   = var.database_proxy_image == null ? 0 : 1
  project = var.project
  role    = "roles/cloudsql.client"
  member  = google_service_account.this.member

  condition {
    title      = "Only ${var.name}"
    expression = "resource.name == 'projects/${var.project}/instances/${var.name}' && resource.service == 'sqladmin.googleapis.com'"
  }
}

# Pods with the chart's service account act as this Google service account.
resource "google_service_account_iam_member" "this" {
  service_account_id = google_service_account.this.name
  role               = "roles/iam.workloadIdentityUser"
  member             = "serviceAccount:${var.project}.svc.id.goog[${var.namespace}/${var.service_account}]"
}

module "release" {
  source    = "../release"
  namespace = var.namespace
  database = {
    host = google_sql_database_instance.this.private_ip_address
    name = google_sql_database.this.name
    user = "search"
    # The instance's certificate does not name its address, so only Google's proxy can verify it.
    verify = var.database_proxy_image != null
    proxy = var.database_proxy_image == null ? null : {
      image = var.database_proxy_image
      args  = ["--private-ip", "--port=5432", "--structured-logs", google_sql_database_instance.this.connection_name]
    }
  }
  cold_storage = {
    provider = "gcs"
    bucket   = google_storage_bucket.this.name
  }
  service_account_annotations = { "iam.gke.io/gcp-service-account" = google_service_account.this.email }
}
