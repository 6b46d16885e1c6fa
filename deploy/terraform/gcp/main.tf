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
  }
  cold_storage = {
    provider = "gcs"
    bucket   = google_storage_bucket.this.name
  }
  service_account_annotations = { "iam.gke.io/gcp-service-account" = google_service_account.this.email }
}
