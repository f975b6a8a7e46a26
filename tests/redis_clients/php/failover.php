<?php
// Predis for failover.py. It reads from a listed replica until its first write, and checks each node's role.
require 'Predis/Autoloader.php';
Predis\Autoloader::register();

$sentinels = array_map(fn ($port) => "tcp://$argv[1]:$port", array_slice($argv, 2));
while (true) {
    // Each round is one request of a web application.
    $options = ['replication' => 'sentinel', 'service' => 'mymaster', 'parameters' => ['read_write_timeout' => 3]];
    $client = new Predis\Client(array_map(fn ($url) => "$url?read_write_timeout=1", $sentinels), $options);
    try {
        $client->get('predis');
        echo 'count ', $client->incr('predis'), "\n";
    } catch (Exception $error) {
        echo $error->getMessage(), "\n";
    }
    usleep(20000);
}
