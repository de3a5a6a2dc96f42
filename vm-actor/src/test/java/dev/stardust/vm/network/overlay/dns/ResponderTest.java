package dev.stardust.vm.network.overlay.dns;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.spec.network.HttpRoute;
import dev.stardust.vm.spec.network.Subnet;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.NetworkMember.Service;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.xbill.DNS.DClass;
import org.xbill.DNS.Message;
import org.xbill.DNS.Name;
import org.xbill.DNS.Rcode;
import org.xbill.DNS.Record;
import org.xbill.DNS.Section;
import org.xbill.DNS.Type;

class ResponderTest {
    private static final NetworkMember WEB = member("a-web-1", 2, "a-", "web", Service.IN, null);
    private static final NetworkMember LIMITED =
            member("b-db", 6, "b-", "store", Service.IN, List.of("example.org", "*.debian.org:443"));
    private static final ClusterNames NAMES = new ClusterNames(new Zone(Stream.of(
                    WEB,
                    member("a-web-2", 3, "a-", "web", Service.IN, null),
                    member("a-web-3", 4, "a-", "web", Service.OUT, null),
                    member("a-db", 5, "a-", "store", Service.OUT, null),
                    LIMITED)
            .map(member -> new Zone.Entry(member, true))
            .toList()));

    private final List<String> scripts = new ArrayList<>();
    private final List<NetworkMember> refused = new ArrayList<>();
    private final Responder responder = new Responder(
            query -> {
                Message response = Responder.response(query, Rcode.NOERROR);
                response.addRecord(
                        Record.fromString(
                                query.getQuestion().getName(), Type.A, DClass.IN, 60, "203.0.113.1", Name.root),
                        Section.ANSWER);
                return response;
            },
            scripts::add,
            refused::add);

    private static NetworkMember member(
            String vm, int last, String prefix, String name, Service service, List<String> egress) {
        ClusterInterface settings = new ClusterInterface(
                List.of(prefix + "shop"),
                List.of(name),
                prefix,
                null,
                egress,
                List.of(new HttpRoute(List.of(name + ".example.net"), "/", 80)));
        return new NetworkMember(
                vm,
                Subnet.parseAddress("10.212.0." + last),
                "host",
                settings,
                service,
                List.of(),
                false,
                null,
                false,
                "",
                false,
                List.of());
    }

    private String ask(NetworkMember client, String name, int type) throws IOException {
        Message query = Message.newQuery(Record.newRecord(Name.fromString(name, Name.root), type, DClass.IN));
        Optional<Message> known = responder.answer(NAMES, client, query);
        Message response = new Message((known.isPresent() ? known.get() : responder.forward(client, query)).toWire());
        assertEquals(query.getHeader().getID(), response.getHeader().getID());
        return response.getRcode() != Rcode.NOERROR
                ? Rcode.string(response.getRcode())
                : response.getSection(Section.ANSWER).stream()
                        .map(Record::rdataToString)
                        .sorted()
                        .collect(Collectors.joining(" "));
    }

    @Test
    void groupResolvesToItsHealthyReplicasAndAVmAlwaysToItself() throws IOException {
        assertEquals("10.212.0.2 10.212.0.3", ask(WEB, "WEB", Type.A));
        assertEquals("10.212.0.4", ask(WEB, "web-3", Type.A));
        assertEquals("", ask(WEB, "web", Type.AAAA));
    }

    @Test
    void eachCopyOfADeploymentSeesOnlyItsOwnVms() throws IOException {
        for (String name : List.of("db", "store", "db.shop.internal", "db.stardust.internal")) {
            assertEquals("10.212.0.5", ask(WEB, name, Type.A), name);
            assertEquals("10.212.0.6", ask(LIMITED, name, Type.A), name);
        }
        assertEquals("10.212.0.5", ask(WEB, "a-db.a-shop.internal", Type.A));
        assertEquals("NXDOMAIN", ask(WEB, "b-db.shop.internal", Type.A));
        assertEquals("a-db.a-shop.internal.", ask(WEB, "5.0.212.10.in-addr.arpa", Type.PTR));
        assertEquals("NXDOMAIN", ask(LIMITED, "5.0.212.10.in-addr.arpa", Type.PTR));
    }

    @Test
    void otherNamesGoToTheHostsResolver() throws IOException {
        assertEquals("203.0.113.1", ask(WEB, "db.corp.internal", Type.A));
        assertEquals(List.of(), scripts);
    }

    @Test
    void cloneCannotResolveTheNamesOfTheIngress() throws IOException {
        NetworkMember clone = new NetworkMember(
                "pr-web", 0, "host", WEB.settings(), Service.IN, null, false, null, true, "pr", true, null);
        assertEquals("NXDOMAIN", ask(clone, "Web.example.net", Type.A));
        assertEquals("203.0.113.1", ask(clone, "other.example.net", Type.A));
        assertEquals("203.0.113.1", ask(WEB, "web.example.net", Type.A));
    }

    @Test
    void egressOpensOnlyTheAddressesOfItsNames() throws IOException {
        for (String name : List.of("debian.org", "notdebian.org", "www.example.org", "x\\.debian.org")) {
            assertEquals("NXDOMAIN", ask(LIMITED, name, Type.A), name);
        }
        assertEquals(4, refused.size());
        assertEquals(List.of(), scripts);
        assertEquals("203.0.113.1", ask(LIMITED, "Deb.Debian.org", Type.A));
        assertEquals(1, scripts.size());
        assertTrue(scripts.get(0).endsWith("resolved_0ad40006_1 { 203.0.113.1 timeout 21600s }\n"), scripts.get(0));
    }
}
