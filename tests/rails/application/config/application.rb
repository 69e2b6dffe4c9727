# A small shop. It knows only the variables that `cairn project create` prints.
require "rails"
require "active_record/railtie"
require "active_storage/engine"
require "rails/test_unit/railtie"

module Shop
  class Application < Rails::Application
    config.load_defaults 6.1
    config.root = File.expand_path("..", __dir__)
    config.eager_load = false
    config.cache_classes = true
    config.active_job.queue_adapter = :inline
    config.active_storage.service = :files
    config.active_storage.analyzers = []
  end
end
