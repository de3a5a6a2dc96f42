package dev.stardust.vm.network.overlay.dns;

import dev.stardust.vm.spec.network.EgressRule;
import dev.stardust.vm.state.AddressSwap;
import dev.stardust.vm.state.NetworkMember;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Consumer;
import org.xbill.DNS.ARecord;
import org.xbill.DNS.DClass;
import org.xbill.DNS.Flags;
import org.xbill.DNS.Message;
import org.xbill.DNS.Name;
import org.xbill.DNS.OPTRecord;
import org.xbill.DNS.Opcode;
import org.xbill.DNS.PTRRecord;
import org.xbill.DNS.Rcode;
import org.xbill.DNS.Record;
import org.xbill.DNS.Section;
import org.xbill.DNS.Type;

/**
 * Decides the response to a guest's query.
 *
 * @param firewall runs an nftables script in the router
 * @param refused counts a query that the VM's egress rules refuse
 */
record Responder(Upstream upstream, Consumer<String> firewall, Consumer<NetworkMember> refused) {
    /** Short, because a rolling update waits for it to expire. */
    private static final long TTL_S = 1;

    /** This many addresses fit into 512 bytes, so that resolvers without TCP get them. */
    private static final int MAX_ADDRESSES = 20;

    private static final int EDNS_BYTES = 1232;

    /** The host's resolver. */
    interface Upstream {
        Message send(Message query) throws IOException;
    }

    /** Returns the response, or empty if the query is for {@link #forward}. Does not block. */
    Optional<Message> answer(ClusterNames names, NetworkMember client, Message query) throws IOException {
        Record question = query.getQuestion();
        if (query.getHeader().getOpcode() != Opcode.QUERY || query.getHeader().getCount(Section.QUESTION) != 1) {
            return Optional.of(response(query, Rcode.NOTIMP));
        }
        String name = nameOf(query);
        Optional<String> reverse = names.reverse(client, name);
        if (reverse.isPresent()) {
            Message response = response(query, Rcode.NOERROR);
            if (question.getType() == Type.PTR) {
                Name target = Name.fromString(reverse.get(), Name.root);
                response.addRecord(new PTRRecord(question.getName(), DClass.IN, TTL_S, target), Section.ANSWER);
            }
            return Optional.of(response);
        }
        Optional<List<NetworkMember>> found = names.find(client, name);
        if (found.isPresent()) {
            return Optional.of(addresses(query, found.get(), client.swap()));
        }
        // The name may lead to the ingress through an address that the router does not know, such as a load balancer's.
        if (client.cloned() && names.isRouted(name)) {
            refused.accept(client);
            return Optional.of(response(query, Rcode.NXDOMAIN));
        }
        // A rule for a range or a port is useless without the names of its servers.
        if (client.settings().egress() != null
                && client.settings().egressRules().stream()
                        .noneMatch(rule -> rule.name() == null || rule.covers(name))) {
            refused.accept(client);
            return Optional.of(response(query, Rcode.NXDOMAIN));
        }
        return Optional.empty();
    }

    /** A dot inside a label must not pass for a separator, or the name could match another owner's domain. */
    private static String nameOf(Message query) {
        return query.getQuestion()
                .getName()
                .toString(true)
                .replace("\\.", "\\046")
                .toLowerCase(Locale.ROOT);
    }

    private static Message addresses(Message query, List<NetworkMember> members, AddressSwap swap) {
        Record question = query.getQuestion();
        Message response = response(query, members.isEmpty() ? Rcode.NXDOMAIN : Rcode.NOERROR);
        response.getHeader().setFlag(Flags.AA);
        if (question.getType() == Type.A || question.getType() == Type.ANY) {
            List<NetworkMember> shuffled = new ArrayList<>(members);
            Collections.shuffle(shuffled);
            shuffled.stream().limit(MAX_ADDRESSES).forEach(member -> {
                byte[] address = ByteBuffer.allocate(Integer.BYTES)
                        .putInt(swap.seenAs(member.address()))
                        .array();
                response.addRecord(new ARecord(question.getName(), DClass.IN, TTL_S, address), Section.ANSWER);
            });
        }
        return response;
    }

    /** Asks the host's resolver. The firewall allows the addresses of a name in the egress rules before the guest sees them. */
    Message forward(NetworkMember client, Message query) throws IOException {
        // A new message, so that a VM with egress rules can send out nothing but the question.
        Message own = Message.newQuery(query.getQuestion());
        own.addRecord(
                new OPTRecord(
                        EDNS_BYTES,
                        0,
                        0,
                        query.getOPT() == null ? 0 : query.getOPT().getFlags()),
                Section.ADDITIONAL);
        Message result = upstream.send(own);
        Message response = response(query, result.getHeader().getRcode());
        for (int section : List.of(Section.ANSWER, Section.AUTHORITY)) {
            result.getSection(section).forEach(record -> response.addRecord(record, section));
        }
        List<Integer> addresses = new ArrayList<>();
        long ttlS = 0;
        for (Record record : result.getSection(Section.ANSWER)) {
            if (record instanceof ARecord address) {
                addresses.add(ByteBuffer.wrap(address.getAddress().getAddress()).getInt());
                ttlS = Math.max(ttlS, record.getTTL());
            }
        }
        List<EgressRule> rules = client.settings().egressRules();
        for (int i = 0; i < rules.size(); i++) {
            if (!addresses.isEmpty() && rules.get(i).covers(nameOf(query))) {
                firewall.accept(Zone.allowing(client.address(), i, addresses, ttlS));
            }
        }
        return response;
    }

    static Message response(Message query, int code) {
        Message response = new Message(query.getHeader().getID());
        response.getHeader().setFlag(Flags.QR);
        response.getHeader().setFlag(Flags.RA);
        response.getHeader().setOpcode(query.getHeader().getOpcode());
        response.getHeader().setRcode(code);
        if (query.getHeader().getFlag(Flags.RD)) {
            response.getHeader().setFlag(Flags.RD);
        }
        if (query.getQuestion() != null) {
            response.addRecord(query.getQuestion(), Section.QUESTION);
        }
        if (query.getOPT() != null) {
            response.addRecord(new OPTRecord(EDNS_BYTES, 0, 0), Section.ADDITIONAL);
        }
        return response;
    }

    /** Returns the size of the largest datagram that the sender of a query accepts. */
    static int datagramLimit(Message query) {
        int classic = 512;
        return query.getOPT() == null
                ? classic
                : Math.max(classic, Math.min(EDNS_BYTES, query.getOPT().getPayloadSize()));
    }
}
