package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Operator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

@Tag("soak")
@Tag("linux-portable")
@Timeout(900)
@ExtendWith(SharedCluster.class)
@Order(2)
class DeploymentCloneTest {
    @Test
    void cloneAndRestoreKeepTheConnectionsBetweenVms(NetworkHosts hosts) throws Exception {
        Operator user = hosts.user();
        user.with("deploy", Bank.FILE).ok();
        Bank bank = new Bank(user, "bank");
        bank.audit();
        user.shell("bank-a", "echo original >/data/owner");

        String printed = user.type("deployment clone bank pr").ok().err();
        Bank copy = new Bank(user, "pr");
        copy.audit();
        user.shell("pr-a", "echo clone >/data/owner");
        Matcher port = Pattern.compile("127\\.0\\.0\\.1:(2[0-9]{4})").matcher(printed);
        assertTrue(port.find(), printed);
        assertEquals("clone\n", hosts.on("node-2", "timeout 30 busybox nc 127.0.0.1 " + port.group(1) + " </dev/null"));
        assertEquals("original\n", hosts.on("node-2", "timeout 30 busybox nc 127.0.0.1 8080 </dev/null"));
        String names = "for to in a bank-a " + user.of("bank-a", "address") + "; do nc $to 80 </dev/null; done";
        assertEquals("clone\nclone\nclone\n", user.shell("pr-b", names));
        String download = "timeout 20 busybox wget -qO- " + NetworkHosts.PUBLIC + "1";
        assertEquals(NetworkHosts.PAGE + "\n", user.shell("bank-b", download));
        // Prints the reachable targets. Packets to the others are dropped, so only the timeout ends the attempt.
        String attempts = "for to in a " + user.of("pr-a", "address") + " " + NetworkHosts.PUBLIC + "1;"
                + " do (nc -w 8 $to 80 -e true 2>/dev/null && echo $to) & done; wait";
        assertEquals("a\n", user.shell("pr-b", attempts));
        assertFalse(user.with("deploy --name pr", Bank.FILE).ok().err().contains("restart"));

        user.out("deployment restore bank bank@1 --forget");
        bank.audit();

        // The clone's guests then use addresses that no VM has.
        user.out("deployment rm --force bank");
        user.out("migrate pr-a --to " + (user.of("pr-a", "host").equals("node-1") ? "node-2" : "node-1"));
        assertEquals("clone\n", user.shell("pr-c", "ip neigh flush dev eth0 >/dev/null; nc a 80 </dev/null"));
        copy.audit();
    }
}
