"""A ledger of card payments in cents. A refund also returns its share of the fee."""

import dataclasses


@dataclasses.dataclass
class Payment:
    amount: int
    fee: int
    refunded: int = 0
    fee_refunded: int = 0


class Ledger:
    def __init__(self, percent: int) -> None:
        self.percent = percent
        self.customer = self.merchant = self.fees = 0

    def charge(self, amount: int) -> Payment:
        payment = Payment(amount, amount * self.percent // 100)
        self._book(amount, payment.fee)
        return payment

    def refund(self, payment: Payment, amount: int) -> None:
        left = payment.amount - payment.refunded
        if amount > left:
            return
        fee = payment.fee * amount // payment.amount
        if amount == left:  # the last refund settles the rounding errors
            fee = payment.fee - payment.fee_refunded
        payment.refunded += amount
        payment.fee_refunded += fee
        self._book(-amount, -fee)

    def dispute(self, payment: Payment) -> None:
        self._book(payment.refunded - payment.amount, 0)
        payment.refunded = payment.amount

    def _book(self, amount: int, fee: int) -> None:
        self.customer -= amount
        self.merchant += amount - fee
        self.fees += fee
