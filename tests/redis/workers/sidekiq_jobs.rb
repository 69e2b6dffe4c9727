# The job of Sidekiq's workers in libraries_test.py. Run as a program, it enqueues the jobs, some for later.
# SPDX-License-Identifier: Apache-2.0
require "sidekiq"

class Work
  include Sidekiq::Worker

  def perform(number)
    connection = Redis.new
    connection.rpush("done", number)
    connection.blpop("permits")
  ensure
    connection.close
  end
end

if $PROGRAM_NAME == __FILE__
  Integer(ENV["JOBS"]).times { |number| number % 10 == 9 ? Work.perform_in(0.5, number) : Work.perform_async(number) }
end
