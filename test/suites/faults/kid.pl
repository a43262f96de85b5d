# A kid that plays the script DIRECTORY/NUMBER, one deed a line. Without a script it becomes one that behaves: BEHAVES.

use strict;
use warnings;
use Fcntl;

my ($directory, @behaves) = @ARGV;
open my $script, '<', "$directory/$ENV{PREFORKD_KID}" or exec @behaves or die "$behaves[0]: $!\n";
my @deeds = <$script>;
close $script;
# What it starts inherits all that it has.
$^F = 1_000;
open my $commands, '<&=', $ENV{PREFORKD_COMMAND_FD} or die "no command pipe: $!\n";
open my $status, '>&=', $ENV{PREFORKD_STATUS_FD} or die "no status pipe: $!\n";
open my $listener, '+<&=', 3 or die "no listener: $!\n";
$SIG{PIPE} = 'IGNORE';

my $seq = 0;
# Whether an order waits for its answer: whoever accepts without one is a thief, and what it takes is in no counter.
my $ordered = 0;
my $slowly;
my @clients;

sub pause { select undef, undef, undef, $_[0] }

sub speak {
    return syswrite $status, $_[0] unless $slowly;
    for (split //, $_[0]) { syswrite $status, $_; pause(0.001) }
}

# As the handler of the fault rows does.
sub serve {
    my ($client) = @_;
    $client->blocking(1);
    my $line = (split ' ', readline($client) // '')[0] . " $$\n";
    open my $ledger, '>>', $ENV{FAULTS_LEDGER} or die "no ledger: $!\n";
    syswrite $ledger, $line;
    syswrite $client, $line;
    close $client;
}

my %deeds = (
    # The rest of the line is a line of the protocol, in which SEQ is the last order.
    say => sub { my $line = "@_\n"; $line =~ s/SEQ/$seq/; speak($line) },
    # Bytes in hexadecimal, once or so many times.
    write => sub { my $bytes = pack 'H*', $_[0] // ''; speak($bytes) for 1 .. $_[1] // 1 },
    # From now on each byte by itself, a millisecond apart.
    slowly => sub { $slowly = 1 },
    # The next order: waited for, but not for ever.
    order => sub {
        my $text = '';
        for (;;) {
            vec(my $bits = '', fileno $commands, 1) = 1;
            return unless select($bits, undef, undef, $_[0] // 30) > 0;
            return unless sysread $commands, $text, 4096;
            # Skip other commands, such as pressure.
            next unless $text =~ /^accept (\d+) /m;
            $seq = $1;
            $ordered = 1;
            return;
        }
    },
    answer => sub { $ordered = 0; speak('accepted ' . ($seq + $_[0]) . " $_[1]\n") },
    take   => sub { my $client; push @clients, $client if $ordered && accept $client, $listener },
    serve  => sub { serve(shift @clients) if @clients },
    # Takes whoever comes, ordered or not, and serves them.
    steal => sub {
        for (;;) {
            my $client;
            if (accept $client, $listener) { serve($client) }
            else                           { pause(0.0005) }
        }
    },
    # Answers pings, and ignores all other commands.
    pong => sub { while (sysread $commands, my $text, 4096) { speak("pong\n") if $text =~ /^ping/m } },
    # Nobody reads what it writes there but itself, and it does not.
    fill => sub {
        sysopen my $filled, "/proc/self/fd/$ENV{PREFORKD_COMMAND_FD}", O_WRONLY | O_NONBLOCK or die "no pipe: $!\n";
        1 while syswrite $filled, 'x' x 4_096;
    },
    stderr => sub { syswrite STDERR, pack 'H*', $_[0] },
    close  => sub { close($_[0] eq 'status' ? $status : $_[0] eq 'listener' ? $listener : $commands) },
    # Leaves a process behind that holds all its pipes.
    heir   => sub { fork or exec 'sleep', '60' },
    # Waits until this many kids have reached their barrier, for 30 s at most.
    barrier => sub {
        mkdir "$directory/waiting-$ENV{PREFORKD_KID}" or die "no barrier: $!\n";
        for (1 .. 600) {
            my @waiting = glob "$directory/waiting-*";
            return if @waiting >= $_[0];
            pause(0.05);
        }
    },
    sleep  => sub { pause($_[0] / 1_000) },
    stop   => sub { kill 'STOP', $$ },
    die    => sub { kill 'KILL', $$ },
    exit   => sub { exit($_[0] // 0) },
    linger => sub { sleep 3_600 while 1 },
);

for (@deeds) {
    chomp;
    my ($deed, @words) = split / /;
    $deeds{$deed}->(@words);
}
