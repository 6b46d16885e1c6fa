# Container, database and identity of a search cluster on Azure Kubernetes Service.

terraform {
  required_version = ">= 1.5"
  required_providers {
    azurerm = {
      source  = "hashicorp/azurerm"
      version = "~> 4.9"
    }
  }
}

# Parts of unfinished uploads are removed by Azure after a week.
resource "azurerm_storage_account" "this" {
  name                            = var.storage_account
  resource_group_name             = var.resource_group
  location                        = var.location
  account_tier                    = "Standard"
  account_replication_type        = "ZRS"
  min_tls_version                 = "TLS1_2"
  allow_nested_items_to_be_public = false
  tags                            = var.tags
}

resource "azurerm_storage_container" "this" {
  name                  = var.container
  storage_account_id    = azurerm_storage_account.this.id
  container_access_type = "private"
}

resource "azurerm_private_dns_zone" "this" {
  name                = "${var.name}.private.postgres.database.azure.com"
  resource_group_name = var.resource_group
  tags                = var.tags
}

resource "azurerm_private_dns_zone_virtual_network_link" "this" {
  name                  = var.name
  resource_group_name   = var.resource_group
  private_dns_zone_name = azurerm_private_dns_zone.this.name
  virtual_network_id    = var.virtual_network_id
  tags                  = var.tags
}

resource "azurerm_postgresql_flexible_server" "this" {
  name                          = var.name
  resource_group_name           = var.resource_group
  location                      = var.location
  version                       = var.database.version
  sku_name                      = var.database.sku_name
  storage_mb                    = var.database.gigabytes * 1024
  auto_grow_enabled             = true
  administrator_login           = "search"
  administrator_password        = module.release.database_password
  backup_retention_days         = 14
  delegated_subnet_id           = var.database_subnet_id
  private_dns_zone_id           = azurerm_private_dns_zone.this.id
  public_network_access_enabled = false
  tags                          = var.tags

  high_availability {
    mode = "ZoneRedundant"
  }

  # The primary and standby zones swap after a failover. To shrink a disk that has grown, Terraform would replace the server.
  lifecycle {
    ignore_changes = [zone, high_availability[0].standby_availability_zone, storage_mb]
  }

  depends_on = [azurerm_private_dns_zone_virtual_network_link.this]
}

# Allows the extension for the index that finds repositories by a substring of their names.
resource "azurerm_postgresql_flexible_server_configuration" "extensions" {
  name      = "azure.extensions"
  server_id = azurerm_postgresql_flexible_server.this.id
  value     = "PG_TRGM"
}

resource "azurerm_postgresql_flexible_server_database" "this" {
  name      = "search"
  server_id = azurerm_postgresql_flexible_server.this.id

  # Nodes try to create the extensions only once, so Azure must allow them first.
  depends_on = [azurerm_postgresql_flexible_server_configuration.extensions]
}

resource "azurerm_management_lock" "this" {
  for_each = var.deletion_protection ? {
    container = azurerm_storage_account.this.id
    database  = azurerm_postgresql_flexible_server.this.id
  } : {}
  name       = "${var.name}-${each.key}"
  scope      = each.value
  lock_level = "CanNotDelete"
}

resource "azurerm_user_assigned_identity" "this" {
  name                = var.name
  resource_group_name = var.resource_group
  location            = var.location
  tags                = var.tags
}

resource "azurerm_role_assignment" "this" {
  scope                = azurerm_storage_container.this.id
  role_definition_name = "Storage Blob Data Contributor"
  principal_id         = azurerm_user_assigned_identity.this.principal_id
}

# Pods with the chart's service account act as this identity.
resource "azurerm_federated_identity_credential" "this" {
  name                = var.name
  resource_group_name = var.resource_group
  parent_id           = azurerm_user_assigned_identity.this.id
  audience            = ["api://AzureADTokenExchange"]
  issuer              = var.oidc_issuer_url
  subject             = "system:serviceaccount:${var.namespace}:${var.service_account}"
}

module "release" {
  source    = "../release"
  namespace = var.namespace
  database = {
    host = azurerm_postgresql_flexible_server.this.fqdn
    name = azurerm_postgresql_flexible_server_database.this.name
    user = "search"
  }
  cold_storage = {
    provider = "azure"
    account  = azurerm_storage_account.this.name
    bucket   = azurerm_storage_container.this.name
  }
  service_account_annotations = { "azure.workload.identity/client-id" = azurerm_user_assigned_identity.this.client_id }
  pod_labels                  = { "azure.workload.identity/use" = "true" }
}
