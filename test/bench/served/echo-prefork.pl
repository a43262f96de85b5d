# The TCP echo in Net::Server::PreFork. Usage: echo-prefork.pl PORT WORKERS

use strict;
use warnings;
use parent 'Net::Server::PreFork';

my ($port, $workers) = splice @ARGV;

sub process_request {
  my (undef, $client) = @_;
  syswrite $client, $_ if sysread $client, $_, 4096;
}

# Like the other servers, it keeps its workers. The default replaces each after 1,000 connections.
main->run(
  host => '127.0.0.1',
  port => $port,
  min_servers => $workers,
  max_servers => $workers,
  min_spare_servers => 0,
  max_spare_servers => $workers - 1,
  max_requests => 1e9,
  log_level => 0,
);
