# Bucket, database and identity of a search cluster on Amazon EKS.

terraform {
  required_version = ">= 1.5"
  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = "~> 6.0"
    }
    http = {
      source  = "hashicorp/http"
      version = "~> 3.4"
    }
  }
}

resource "aws_s3_bucket" "this" {
  # Without force_destroy, a bucket with objects cannot be deleted.
  bucket = var.bucket
  tags   = var.tags
}

resource "aws_s3_bucket_public_access_block" "this" {
  bucket                  = aws_s3_bucket.this.id
  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = true
}

resource "aws_s3_bucket_server_side_encryption_configuration" "this" {
  bucket = aws_s3_bucket.this.id
  rule {
    apply_server_side_encryption_by_default {
      sse_algorithm = "AES256"
    }
  }
}

# Nodes resume interrupted uploads when they return. Abandoned parts cost money until they are removed.
resource "aws_s3_bucket_lifecycle_configuration" "this" {
  bucket = aws_s3_bucket.this.id
  rule {
    id     = "unfinished-uploads"
    status = "Enabled"
    filter {}
    abort_incomplete_multipart_upload {
      days_after_initiation = 7
    }
  }
}

data "aws_iam_policy_document" "encrypted_transport" {
  statement {
    effect    = "Deny"
    actions   = ["s3:*"]
    resources = [aws_s3_bucket.this.arn, "${aws_s3_bucket.this.arn}/*"]
    principals {
      type        = "*"
      identifiers = ["*"]
    }
    condition {
      test     = "Bool"
      variable = "aws:SecureTransport"
      values   = ["false"]
    }
  }
}

resource "aws_s3_bucket_policy" "this" {
  bucket     = aws_s3_bucket.this.id
  policy     = data.aws_iam_policy_document.encrypted_transport.json
  depends_on = [aws_s3_bucket_public_access_block.this]
}

resource "aws_db_subnet_group" "this" {
  name       = var.name
  subnet_ids = var.subnet_ids
  tags       = var.tags
}

resource "aws_security_group" "database" {
  name        = "${var.name}-database"
  description = "PostgreSQL of the search cluster, from its nodes"
  vpc_id      = var.vpc_id
  tags        = var.tags

  ingress {
    description     = "PostgreSQL"
    from_port       = 5432
    to_port         = 5432
    protocol        = "tcp"
    security_groups = var.node_security_group_ids
  }
}

resource "aws_db_instance" "this" {
  identifier     = var.name
  engine         = "postgres"
  engine_version = var.database.version
  instance_class = var.database.instance_class
  db_name        = "search"
  username       = "search"
  password       = module.release.database_password

  allocated_storage     = var.database.gigabytes
  max_allocated_storage = var.database.gigabytes * 10
  storage_type          = "gp3"
  storage_encrypted     = true

  multi_az               = true
  publicly_accessible    = false
  db_subnet_group_name   = aws_db_subnet_group.this.name
  vpc_security_group_ids = [aws_security_group.database.id]

  backup_retention_period   = 14
  copy_tags_to_snapshot     = true
  deletion_protection       = var.deletion_protection
  skip_final_snapshot       = false
  final_snapshot_identifier = "${var.name}-final"
  tags                      = var.tags
}

data "aws_partition" "this" {}

data "aws_region" "this" {}

locals {
  trust_store = lookup({
    aws-cn     = "rds-truststore.s3.cn-north-1.amazonaws.com.cn"
    aws-us-gov = "truststore.pki.us-gov-west-1.rds.amazonaws.com"
  }, data.aws_partition.this.partition, "truststore.pki.rds.amazonaws.com")
}

# RDS has its own authorities in each region, which systems do not trust.
data "http" "database_ca" {
  count = var.database_ca == null ? 1 : 0
  url   = "https://${local.trust_store}/${data.aws_region.this.region}/${data.aws_region.this.region}-bundle.pem"

  lifecycle {
    postcondition {
      condition     = strcontains(self.response_body, "-----BEGIN CERTIFICATE-----")
      error_message = "Cannot download the certificates of RDS from ${self.url}. Set the variable database_ca."
    }
  }
}

# Pods with the chart's service account assume this IAM role.
data "aws_iam_policy_document" "trust" {
  statement {
    actions = ["sts:AssumeRoleWithWebIdentity"]
    principals {
      type        = "Federated"
      identifiers = [var.oidc_provider_arn]
    }
    dynamic "condition" {
      for_each = {
        aud = "sts.amazonaws.com"
        sub = "system:serviceaccount:${var.namespace}:${var.service_account}"
      }
      content {
        test     = "StringEquals"
        variable = "${element(split(":oidc-provider/", var.oidc_provider_arn), 1)}:${condition.key}"
        values   = [condition.value]
      }
    }
  }
}

data "aws_iam_policy_document" "bucket" {
  statement {
    actions   = ["s3:ListBucket"]
    resources = [aws_s3_bucket.this.arn]
  }
  statement {
    actions = [
      "s3:AbortMultipartUpload",
      "s3:DeleteObject",
      "s3:GetObject",
      "s3:PutObject",
    ]
    resources = ["${aws_s3_bucket.this.arn}/*"]
  }
}

resource "aws_iam_role" "this" {
  name               = var.name
  assume_role_policy = data.aws_iam_policy_document.trust.json
  tags               = var.tags
}

resource "aws_iam_role_policy" "bucket" {
  name   = "bucket"
  role   = aws_iam_role.this.id
  policy = data.aws_iam_policy_document.bucket.json
}

module "release" {
  source    = "../release"
  namespace = var.namespace
  database = {
    host = aws_db_instance.this.endpoint
    name = "search"
    user = "search"
    ca   = coalesce(var.database_ca, one(data.http.database_ca[*].response_body))
  }
  cold_storage = {
    provider = "s3"
    bucket   = aws_s3_bucket.this.id
    region   = aws_s3_bucket.this.region
  }
  service_account_annotations = { "eks.amazonaws.com/role-arn" = aws_iam_role.this.arn }
}
