package dev.stardust.chaos.lab.cases;

import dev.stardust.chaos.lab.LabContext;
import dev.stardust.chaos.lab.LabGuest;
import dev.stardust.chaos.net.NamespaceThread;
import dev.stardust.chaos.net.Network;
import java.net.ServerSocket;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;

/** A network peer in its own namespace that exchanges TCP data with a guest in both directions. */
final class NetworkPeer {
    /** Defines the guest's side. The guest runs {@code meet NAME ADDRESS} for each peer. */
    static final String COMMANDS =
            """
            meet() {
              dd if=/dev/urandom of=/tmp/data bs=64k count=16 2> /dev/null
              nc "$2" 5000 < /tmp/data
              echo "$1 sent: $(md5sum < /tmp/data)"
              nc -l -p 80 > /tmp/got &
              n=0
              while [ $n -lt 100 ] && ! netstat -ltn | grep -q ':80 '; do
                n=$((n + 1))
                sleep 0.1
              done
              echo "$1 listening"
              wait
              echo "$1 got: $(md5sum < /tmp/got)"
            }
            """;

    /** Where the guest listens. */
    static final int GUEST_PORT = 80;

    private static final int PORT = 5000;
    private static final int SENT_BYTES = 1 << 20;
    private static final int LIMIT_S = 40;

    private final String name;
    private final Network.Namespace place;
    private final FutureTask<TcpTransfer.Received> server;

    /** Starts listening. The guest's script refers to the peer by this name. */
    NetworkPeer(String name, Network.Namespace place) {
        this.name = name;
        this.place = place;
        server = NamespaceThread.start(place, () -> {
            try (ServerSocket socket = TcpTransfer.listen(PORT)) {
                return TcpTransfer.receive(socket);
            }
        });
    }

    /**
     * Waits until the guest and the peer have each sent 1 MiB, and checks that it arrived intact.
     *
     * @param seenAs the source address that the peer should see
     * @param address the address at which the guest is reachable
     */
    void exchange(LabGuest guest, String seenAs, String address, int port) throws Exception {
        String sent = guest.awaitLine(name + " sent: ").split(" ")[2];
        TcpTransfer.Received received = await(server);
        LabContext.check(
                received.md5().equals(sent), "the data that the peer received differs from what the guest sent");
        LabContext.check(
                received.from().equals(seenAs),
                "the peer saw the guest's address as " + received.from() + ", not " + seenAs);
        guest.awaitLine(name + " listening");
        String back = await(NamespaceThread.start(place, () -> TcpTransfer.send(address, port, SENT_BYTES)));
        LabContext.check(
                guest.awaitLine(name + " got: ").split(" ")[2].equals(back),
                "the data that the guest received differs from what the peer sent");
    }

    private static <T> T await(FutureTask<T> task) throws Exception {
        return task.get(LIMIT_S, TimeUnit.SECONDS);
    }
}
