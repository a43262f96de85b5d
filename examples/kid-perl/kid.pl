# preforkd --kid 'perl examples/kid-perl/kid.pl'
#
# A time server with one slot. preforkd opens the listeners and sends an order over a pipe when a
# connection is waiting. The kid accepts it, answers over a second pipe, and then serves it.

use strict;
use warnings;
use Errno;
use Fcntl;
use IO::Handle;

die "this kid is started by preforkd, and speaks version 1 of its protocol\n"
  unless ($ENV{PREFORKD_PROTOCOL} // '') eq '1';

open my $commands, '<&=', $ENV{PREFORKD_COMMAND_FD} or die "no command pipe: $!\n";
open my $status,   '>&=', $ENV{PREFORKD_STATUS_FD}  or die "no status pipe: $!\n";
my @listeners;
for my $n (0 .. $ENV{LISTEN_FDS} - 1) {
    open $listeners[$n], '+<&=', 3 + $n or die "no listener $n: $!\n";
}

# Child processes must not inherit any of this.
fcntl $_, F_SETFD, FD_CLOEXEC for $commands, $status, @listeners;

# The first three are terminal signals, which are meant for the parent.
$SIG{$_} = 'IGNORE' for qw(INT HUP WINCH PIPE);
my $terminated;
$SIG{TERM} = sub { $terminated = 1 };

sub tell_parent {
    syswrite $status, "$_[0]\n";    # one unbuffered write per line
}

sub take {
    my ($listener, $count) = @_;
    my @clients;
    while (@clients < $count) {
        if (accept my $client, $listener) {
            $client->blocking(1);    # on some systems it inherits the listener's non-blocking mode
            push @clients, $client;
            next;
        }
        last if $!{EAGAIN} || $!{EWOULDBLOCK};                        # the backlog is empty
        next if $!{EINTR} || $!{ECONNABORTED} || $!{EPROTO};          # the client disconnected
        return ((grep { $!{$_} } keys %!)[0] // 'EUNKNOWN', @clients);
    }
    return (undef, @clients);
}

sub obey {
    my ($word, $seq, $listener, $count) = split / /, $_[0];
    return unless $word eq 'accept';                                  # ignore unknown commands
    my ($failure, @clients) = take($listeners[$listener], $count);
    my $n = @clients;
    tell_parent($failure ? "failed $seq $n $failure" : "accepted $seq $n");
    for my $client (@clients) {
        syswrite $client, localtime() . "\n";                         # fails if the client left
        close $client;
        tell_parent("done $seq 1");
    }
}

tell_parent('idle 1');
my $text = '';
LINES: while (1) {
    if ($terminated) {
        tell_parent('leaving SIGTERM');
        last;
    }
    vec(my $bits = '', fileno $commands, 1) = 1;
    # Perl defers signal handlers, so a signal just before this wait is noticed a second later.
    next unless select($bits, undef, undef, 1) > 0;
    last unless sysread $commands, $text, 4096, length $text;         # the parent has exited
    while ($text =~ s/^(.*)\n//) {                                    # handle only complete lines
        last LINES if $1 eq 'leave';
        obey($1);
    }
}
