package dev.stardust.ops.cli.root;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class GuestCommandArgumentsTest {

    @ParameterizedTest
    @CsvSource({
        "exec web ls -l, exec web -- ls -l",
        "exec -it web sh -c x, exec -it web -- sh -c x",
        "exec -it -e A=b web env -i, exec -it -e A=b web -- env -i",
        "exec -eA=b web env -i, exec -eA=b web -- env -i",
        "exec --env=A=b -ie A=b web env, exec --env=A=b -ie A=b web -- env",
        "exec web -- ls -l, exec web -- ls -l",
        "run alpine -it --rm --name x sh -c -d, run alpine -it --rm --name x -- sh -c -d",
        "run alpine --serve, run alpine -- --serve",
        "run alpine --name=x -X, run alpine --name=x -- -X",
        "run -d --memory 1GiB alpine, run -d --memory 1GiB alpine",
        "run --kernel k --name x, run --kernel k --name x",
        "ps a b c, ps a b c"
    })
    void separatesTheGuestCommandFromOptions(String given, String wanted) {
        String[] args = given.split(" ");
        assertArrayEquals(wanted.split(" "), GuestCommandArguments.separated(RootCommand.commandLine(args), args));
    }
}
