# Sidekiq: one process with 20 threads, which loads this file too.
require 'sidekiq'
require 'sidekiq/api'

class Record
  include Sidekiq::Worker

  def perform(number)
    Sidekiq.redis { |redis| redis.rpush('results', number) }
  end
end

Redis.silence_deprecations = true if defined?(Redis) && Redis.respond_to?(:silence_deprecations=)
Sidekiq.configure_server do |config|
  config.logger.level = Logger::WARN
  config.error_handlers << proc { |error| warn error.full_message; exit! }
end
return if Sidekiq.server?

ENV['REDIS_URL'] = "redis://#{ARGV[0]}:#{ARGV[1]}/2"
numbers = (0...Integer(ENV['JOBS'])).to_a
Sidekiq.redis(&:flushdb)
server = Process.detach(spawn('sidekiq', '--concurrency', '20', '--require', File.expand_path(__FILE__)))
begin
  Sidekiq::Client.push_bulk('class' => Record, 'args' => numbers.zip)
  sleep 0.1 while server.alive? && Sidekiq.redis { |redis| redis.llen('results') } < numbers.size
ensure
  Process.kill('TERM', server.pid) if server.alive?
end
abort 'Sidekiq has failed' unless server.value.success?
abort 'not every job ran once' if Sidekiq.redis { |redis| redis.lrange('results', 0, -1) }.map(&:to_i).sort != numbers
stats = Sidekiq::Stats.new
abort stats.inspect if [stats.processed, stats.failed, stats.enqueued] != [numbers.size, 0, 0]
