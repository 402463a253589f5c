package shop;

/** Each bug runs when its name is the argument. */
public class Bugs {
    static void holds(boolean condition) {
        if (!condition) {
            throw new IllegalStateException("it does not hold");
        }
    }

    static void width(String text) {
        holds(text.isEmpty());
    }

    static void height(String text) {
        holds(text.isEmpty());
    }

    @SuppressWarnings("unused")
    static int parts(String text) throws Exception {
        if (text.equals("head")) {
            return Integer.parseInt(text);
        }
        return Integer.parseInt(text.substring(1));
    }

    static int list(int depth) { return item(depth) + 1; }
    static int item(int depth) { return list(depth) + 1; }

    public static void main(String[] arguments) throws Exception {
        String bug = arguments[0];
        if (bug.equals("width")) width(bug);
        if (bug.equals("height")) height(bug);
        if (bug.equals("list")) list(0);
        if (bug.equals("item")) item(0);
        if (bug.equals("head") || bug.equals("tail")) parts(bug);
        try {
            parts(bug);
        } catch (NumberFormatException error) {
            if (!bug.equals("logged")) throw new RuntimeException("cannot load", error);
            error.printStackTrace();
        }
    }
}
