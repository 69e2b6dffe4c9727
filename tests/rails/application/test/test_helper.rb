require_relative "../config/environment"
require "rails/test_help"

class ActiveSupport::TestCase
  parallelize(workers: 2) # each with a database of its own
  fixtures :all
end
