package dev.stardust.vm.host.service;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.host.service.BootPlanner.Await;
import dev.stardust.vm.host.service.BootPlanner.Boot;
import dev.stardust.vm.host.service.BootPlanner.Keys;
import dev.stardust.vm.host.service.BootPlanner.Resume;
import dev.stardust.vm.state.ResolvedSpec;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

final class BootPlannerTest {
    private static final Keys WEB = new Keys("web", "kernel");
    private static final Keys WITH_VOLUME = new Keys(null, "kernel");

    private final Map<String, ResolvedSpec> cache = new HashMap<>();
    private final BootPlanner planner = planner(Duration.ofHours(1));

    private BootPlanner planner(Duration patience) {
        return new BootPlanner(key -> Optional.ofNullable(cache.get(key)), patience);
    }

    private void save(String vm, String key) {
        cache.put(
                key,
                ResolvedSpec.builder()
                        .name("boot")
                        .disks(List.of())
                        .memory("memory of " + key)
                        .build());
        planner.release(vm, key);
    }

    private CompletableFuture<?> awaited(String vm, Keys keys) {
        return assertInstanceOf(Await.class, planner.plan(vm, keys)).boot().toCompletableFuture();
    }

    private String resumed(String vm, Keys keys) {
        return assertInstanceOf(Resume.class, planner.plan(vm, keys)).key();
    }

    @Test
    void eachVmWaitsForTheLatestBootThatItCanUse() {
        assertEquals(new Boot(), planner.plan("web-1", WEB));
        CompletableFuture<?> replica = awaited("web-2", WEB);
        CompletableFuture<?> database = awaited("db", WITH_VOLUME);

        save("web-1", "kernel");
        assertTrue(database.isDone());
        assertFalse(replica.isDone());
        assertEquals("kernel", resumed("db", WITH_VOLUME));

        save("web-1", "web");
        assertTrue(replica.isDone());
        assertEquals("web", resumed("web-2", WEB));
    }

    @Test
    void theFirstVmOfAnImageResumesTheKernelAndSavesTheImage() {
        save("other", "kernel");
        assertEquals("kernel", resumed("web-1", WEB));
        assertTrue(planner.saves("web-1", "web"));
        assertFalse(planner.saves("web-1", "kernel"));
    }

    @Test
    void afterAFailedBootAllWaitingVmsBootAtOnce() {
        planner.plan("a", WITH_VOLUME);
        CompletableFuture<?> boot = awaited("b", WITH_VOLUME);
        assertSame(boot, awaited("c", WITH_VOLUME));

        planner.forget("a", WITH_VOLUME);

        assertTrue(boot.isDone());
        assertEquals(new Boot(), planner.plan("b", WITH_VOLUME));
        assertEquals(new Boot(), planner.plan("c", WITH_VOLUME));
        assertTrue(planner.saves("b", "kernel"));
        assertFalse(planner.saves("c", "kernel"));
    }

    @Test
    void aBootThatHangsStopsHoldingOthersUp() throws Exception {
        BootPlanner impatient = planner(Duration.ofMillis(1));
        impatient.plan("hanging", WITH_VOLUME);
        if (impatient.plan("next", WITH_VOLUME) instanceof Await wait) {
            wait.boot().toCompletableFuture().get(1, TimeUnit.MINUTES);
            assertEquals(new Boot(), impatient.plan("next", WITH_VOLUME));
        }
        assertTrue(impatient.saves("next", "kernel"));
    }

    @Test
    void onlyAFewImagesGetAMemoryFileOfTheirOwn() {
        save("other", "kernel");
        save("other", "web");
        for (int i = 0; i < BootPlanner.MAX_IMAGE_FILES; i++) {
            save("other", "image-" + i);
            assertEquals("image-" + i, resumed("vm-" + i, new Keys("image-" + i, "kernel")));
        }
        assertEquals("kernel", resumed("web-1", WEB));
        assertEquals("image-1", resumed("twin", new Keys("image-1", "kernel")));

        planner.forget("vm-0", Keys.NONE);

        assertEquals("web", resumed("web-2", WEB));
    }
}
