variable "name" {
  description = "Name of the database, the role and the security group."
  type        = string
  default     = "search"
  validation {
    condition     = can(regex("^[a-z][a-z0-9]*(-[a-z0-9]+)*$", var.name)) && length(var.name) <= 50
    error_message = "Use at most 50 lower-case letters, digits and single hyphens, beginning with a letter."
  }
}

variable "bucket" {
  description = "Name of the bucket to create. Names are unique among all customers of AWS."
  type        = string
  validation {
    condition     = can(regex("^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$", var.bucket))
    error_message = "Use 3 to 63 lower-case letters, digits and hyphens."
  }
}

variable "vpc_id" {
  description = "VPC of the EKS cluster."
  type        = string
  validation {
    condition     = startswith(var.vpc_id, "vpc-")
    error_message = "The ID of a VPC begins with vpc-."
  }
}

variable "subnet_ids" {
  description = "Private subnets for the database, in at least two availability zones."
  type        = list(string)
  validation {
    condition     = length(var.subnet_ids) >= 2
    error_message = "The database needs subnets in at least two availability zones."
  }
}

variable "node_security_group_ids" {
  description = "Security groups of the EKS nodes, which may connect to the database."
  type        = list(string)
  validation {
    condition     = length(var.node_security_group_ids) > 0
    error_message = "Without a security group, no node can connect to the database."
  }
}

variable "oidc_provider_arn" {
  description = "ARN of the EKS cluster's IAM OpenID Connect provider."
  type        = string
  validation {
    condition     = strcontains(var.oidc_provider_arn, ":oidc-provider/")
    error_message = "Expected an ARN such as arn:aws:iam::123456789012:oidc-provider/oidc.eks.eu-central-1.amazonaws.com/id/ABC."
  }
}

variable "namespace" {
  description = "Kubernetes namespace of the chart's release."
  type        = string
  default     = "default"
}

variable "service_account" {
  description = "Service account of the pods. The release NAME has NAME-aeterna."
  type        = string
  default     = "search-aeterna"
}

variable "database" {
  description = "Version, instance class and initial disk size of PostgreSQL. The disk grows up to ten times."
  type = object({
    version        = optional(string, "15")
    instance_class = optional(string, "db.m7g.large")
    gigabytes      = optional(number, 50)
  })
  default = {}
  validation {
    condition     = var.database.gigabytes >= 20
    error_message = "The smallest disk has 20 gigabytes."
  }
}

variable "database_ca" {
  description = "PEM certificates of the authorities of RDS. Default: the region's bundle is downloaded from AWS."
  type        = string
  default     = null
}

variable "deletion_protection" {
  description = "Protect the database from deletion."
  type        = bool
  default     = true
}

variable "tags" {
  description = "Tags of all resources."
  type        = map(string)
  default     = {}
}
