package dev.stardust.vm.network.overlay.dns;

import dev.stardust.vm.spec.network.ResolvConf;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.xbill.DNS.Address;
import org.xbill.DNS.Message;
import org.xbill.DNS.Rcode;
import org.xbill.DNS.SimpleResolver;

/** Sends queries to the name servers in the host's resolv.conf, which it reads each time because it can change. */
record HostResolver(Path configuration) implements Responder.Upstream {
    private static final Duration TIMEOUT = Duration.ofSeconds(2);
    private static final int MAX_SERVERS = 3;

    @Override
    public Message send(Message query) throws IOException {
        IOException failure = new IOException("no name server in " + configuration + " has responded");
        for (String server : servers()) {
            try {
                InetAddress address = Address.getByAddress(server);
                SimpleResolver resolver = new SimpleResolver(address);
                resolver.setTimeout(TIMEOUT);
                Message response = resolver.send(query);
                if (response.getRcode() != Rcode.SERVFAIL && response.getRcode() != Rcode.REFUSED) {
                    return response;
                }
            } catch (IOException e) {
                failure.addSuppressed(e);
            }
        }
        throw failure;
    }

    /** Like the C library, it asks the local host if the file names no server. */
    private List<String> servers() throws IOException {
        List<String> servers = ResolvConf.nameServers(configuration).stream()
                .limit(MAX_SERVERS)
                .toList();
        return servers.isEmpty() ? List.of("127.0.0.1") : servers;
    }
}
