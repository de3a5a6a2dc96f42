package dev.stardust.chaos.soak;

import static dev.stardust.chaos.ToolException.require;

import dev.stardust.chaos.lab.LabHost;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Runs a web tier and a database on the cluster network of two nodes with TLS, and disturbs them while clients write
 * rows. Only the lab has both Stardust's own VMM and a kernel with WireGuard on every machine. A failover needs three hosts, so only the tests on QEMU have one.
 */
final class NetworkWalk {
    /** Each replica of web passes one row to db, which stores and returns it. */
    private static final String SHOP =
            """
            name: shop
            network: shop
            update: {healthyS: 0}
            vms:
              - name: web
                count: 2
                spread: true
                image: busybox
                memory: 128MiB
                cmdline: %1$s
                env: {VERSION: "%2$d"}
                ports: ["8080:80"]
                health: {port: 80, intervalS: 10, timeoutS: 60}
                command: [nc, -ll, -p, "80", -e, sh, -c, "read row && echo $row | nc db 5432 2>&1"]
              - name: db
                image: busybox
                memory: 128MiB
                cmdline: %1$s
                ports: ["5432:5432"]
                health: {port: 5432, intervalS: 10, timeoutS: 60}
                volumes: [{name: rows, path: /data, size: 16MiB}]
                command: [nc, -ll, -p, "5432", -e, sh, -c, "while read row; do echo $row >>/data/rows; echo $row; done"]
            """;

    /** A client that never retries. It sends few rows, because each interrupt can hang a guest in the lab. Its arguments are the port, and the number of rows on each connection. */
    private static final String CLIENT =
            """
            for ((n = 0; ; n++)); do
              [ -e stop ] && echo stopped >"result-$1" && exit
              ((n % $2)) || exec 3<>"/dev/tcp/127.0.0.1/$1" || break
              echo "row-$1-$n" >&3 && read -r -t 120 back <&3 && [ "$back" = "row-$1-$n" ] || break
              echo "$back" >>"acknowledged-$1"
              /lab/busybox sleep 3
            done
            echo "row $n failed at $(date +%T.%3N), after the response '$back'" >"result-$1"
            """;

    private static final List<Integer> PORTS = List.of(8080, 5432);

    private final KvmCluster cluster;
    private final Path files;

    private NetworkWalk(KvmCluster cluster) {
        this.cluster = cluster;
        files = cluster.lab().shared();
    }

    static void run(KvmCluster cluster) throws IOException, InterruptedException {
        new NetworkWalk(cluster).walk();
    }

    private void walk() throws IOException, InterruptedException {
        deploy(1);
        String address = field("db", "address");
        startClients();
        requireUnharmedBy("the start");
        requireKernelWireGuard();

        KvmSteps.requireConfinedOnKvm(cluster, "db");
        cluster.cli("migrate db --to "
                + (field("db", "host").equals(KvmCluster.FIRST) ? KvmCluster.SECOND : KvmCluster.FIRST));
        requireUnharmedBy("a migration");
        deploy(2);
        requireUnharmedBy("a rolling update");
        cluster.restartNode(field("db", "host"));
        requireUnharmedBy("the restart of a node");

        Set<String> lost = stopClients();
        require(field("db", "address").equals(address), "db has lost its address " + address);
        cluster.exec("db", "cat /data/rows").lines().forEach(lost::remove);
        require(lost.isEmpty(), "acknowledged rows are lost: " + lost);
    }

    private void deploy(int version) throws IOException, InterruptedException {
        Files.writeString(files.resolve("shop.yaml"), SHOP.formatted(LabHost.GUEST_CMDLINE, version));
        cluster.cli("deploy shop.yaml");
    }

    private String field(String vm, String name) throws IOException, InterruptedException {
        return cluster.inspect(vm).path(name).asText();
    }

    private void startClients() throws IOException, InterruptedException {
        cluster.await("web returns a row from db", () -> cluster.lab()
                .shell("echo ping | /lab/busybox timeout 20 /lab/busybox nc 127.0.0.1 8080 2>&1; true")
                .equals("ping\n"));
        Files.writeString(files.resolve("client.sh"), CLIENT);
        cluster.lab()
                .shell(
                        "cd %s; for client in '8080 1' '5432 1000000'; do bash client.sh $client >>/lab/client.log 2>&1 & done"
                                .formatted(files));
    }

    private List<String> lines(String file, int port) throws IOException {
        Path path = files.resolve(file + "-" + port);
        return Files.exists(path) ? Files.readAllLines(path) : List.of();
    }

    private void requireUnharmedBy(String step) throws IOException, InterruptedException {
        for (int port : PORTS) {
            int before = lines("acknowledged", port).size();
            cluster.await("rows are stored after " + step, () -> {
                List<String> result = lines("result", port);
                require(result.isEmpty(), "a request to port " + port + " failed during " + step + ": " + result);
                return lines("acknowledged", port).size() > before;
            });
        }
    }

    /** Returns the acknowledged rows. */
    private Set<String> stopClients() throws IOException, InterruptedException {
        Files.createFile(files.resolve("stop"));
        Set<String> rows = new HashSet<>();
        for (int port : PORTS) {
            cluster.await(
                    "the clients have stopped", () -> !lines("result", port).isEmpty());
            List<String> result = lines("result", port);
            require(result.equals(List.of("stopped")), "a request to port " + port + " failed: " + result);
            rows.addAll(lines("acknowledged", port));
        }
        System.out.println("    " + rows.size() + " rows were acknowledged");
        return rows;
    }

    /** The device of wireguard-go would have the type tun. */
    private void requireKernelWireGuard() throws IOException {
        String devices = cluster.lab()
                .shell("for router in /run/netns/stardust-*; do ip -n ${router##*/} -o link show type wireguard; done");
        require(devices.lines().count() == 2, "not every router has the kernel's WireGuard: " + devices);
        String handshakes = cluster.lab().shell("ip -all netns exec wg show all latest-handshakes");
        require(handshakes.lines().anyMatch(line -> line.matches(".*\t[1-9]\\d+")), "no handshake: " + handshakes);
    }
}
