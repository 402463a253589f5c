"""Row locks. A transaction whose request would cause a deadlock is aborted."""


class Locks:
    def __init__(self) -> None:
        self.owners: dict[int, int] = {}
        self.waiting: dict[int, int] = {}

    def acquire(self, transaction: int, row: int) -> None:
        if self.owners.setdefault(row, transaction) == transaction:
            return
        if transaction in self._blockers(row):
            self.release(transaction)
        else:
            self.waiting[transaction] = row

    def release(self, transaction: int) -> None:
        self.waiting.pop(transaction, None)
        self.owners = {row: owner for row, owner in self.owners.items() if owner != transaction}
        for waiter, row in list(self.waiting.items()):
            if row not in self.owners:
                self.owners[row] = waiter
                del self.waiting[waiter]

    def _blockers(self, row: int) -> list[int]:
        chain = [self.owners[row]]
        while chain[-1] in self.waiting:
            chain.append(self.owners[self.waiting[chain[-1]]])
        return chain
