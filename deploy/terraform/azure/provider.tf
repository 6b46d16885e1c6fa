# Delete this file if you call the folder as a module, from a configuration that has its own provider.
provider "azurerm" {
  features {}

  # The database must be in the subscription of its subnet.
  subscription_id = split("/", var.database_subnet_id)[2]
}
